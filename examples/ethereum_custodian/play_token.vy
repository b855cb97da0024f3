# pragma version ~=0.4.3
# The part of ERC-20 that the custodian uses. Whoever deploys it gets a billion tokens.

event Transfer:
    sender: indexed(address)
    receiver: indexed(address)
    units: uint256

decimals: public(constant(uint8)) = 6
balanceOf: public(HashMap[address, uint256])

@deploy
def __init__():
    self.balanceOf[msg.sender] = 10**15

@external
def transfer(receiver: address, units: uint256) -> bool:
    self.balanceOf[msg.sender] -= units
    self.balanceOf[receiver] += units
    log Transfer(sender=msg.sender, receiver=receiver, units=units)
    return True
