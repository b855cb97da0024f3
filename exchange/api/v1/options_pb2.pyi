from google.protobuf import descriptor_pb2 as _descriptor_pb2
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor
RULES_FIELD_NUMBER: _ClassVar[int]
rules: _descriptor.FieldDescriptor
PYTHON_FIELD_NUMBER: _ClassVar[int]
python: _descriptor.FieldDescriptor
HOST_FIELD_NUMBER: _ClassVar[int]
host: _descriptor.FieldDescriptor
FOR_OPERATORS_FIELD_NUMBER: _ClassVar[int]
for_operators: _descriptor.FieldDescriptor

class Rules(_message.Message):
    __slots__ = ("permission", "shard", "symbol", "read", "slow", "prices", "refused_in_transit", "approval", "rest", "rest_unique", "router", "guard", "scope", "kyc", "approval_case", "credential", "own_node")
    class Shard(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        SHARD_UNSPECIFIED: _ClassVar[Rules.Shard]
        BY_SYMBOL: _ClassVar[Rules.Shard]
        BY_ID: _ClassVar[Rules.Shard]
        HOME: _ClassVar[Rules.Shard]
        SHARED: _ClassVar[Rules.Shard]
        SHARED_ADDITION: _ClassVar[Rules.Shard]
        SHARED_RECORD: _ClassVar[Rules.Shard]
        EVERYWHERE: _ClassVar[Rules.Shard]
        MERGED: _ClassVar[Rules.Shard]
        OWN_CLUSTER: _ClassVar[Rules.Shard]
        ADDRESSED: _ClassVar[Rules.Shard]
        SPANNING: _ClassVar[Rules.Shard]
        PER_SHARD: _ClassVar[Rules.Shard]
        PER_SHARD_MERGED: _ClassVar[Rules.Shard]
    SHARD_UNSPECIFIED: Rules.Shard
    BY_SYMBOL: Rules.Shard
    BY_ID: Rules.Shard
    HOME: Rules.Shard
    SHARED: Rules.Shard
    SHARED_ADDITION: Rules.Shard
    SHARED_RECORD: Rules.Shard
    EVERYWHERE: Rules.Shard
    MERGED: Rules.Shard
    OWN_CLUSTER: Rules.Shard
    ADDRESSED: Rules.Shard
    SPANNING: Rules.Shard
    PER_SHARD: Rules.Shard
    PER_SHARD_MERGED: Rules.Shard
    PERMISSION_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SYMBOL_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    SLOW_FIELD_NUMBER: _ClassVar[int]
    PRICES_FIELD_NUMBER: _ClassVar[int]
    REFUSED_IN_TRANSIT_FIELD_NUMBER: _ClassVar[int]
    APPROVAL_FIELD_NUMBER: _ClassVar[int]
    REST_FIELD_NUMBER: _ClassVar[int]
    REST_UNIQUE_FIELD_NUMBER: _ClassVar[int]
    ROUTER_FIELD_NUMBER: _ClassVar[int]
    GUARD_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    KYC_FIELD_NUMBER: _ClassVar[int]
    APPROVAL_CASE_FIELD_NUMBER: _ClassVar[int]
    CREDENTIAL_FIELD_NUMBER: _ClassVar[int]
    OWN_NODE_FIELD_NUMBER: _ClassVar[int]
    permission: str
    shard: Rules.Shard
    symbol: str
    read: bool
    slow: bool
    prices: bool
    refused_in_transit: bool
    approval: str
    rest: str
    rest_unique: str
    router: str
    guard: str
    scope: str
    kyc: str
    approval_case: str
    credential: str
    own_node: bool
    def __init__(self, permission: _Optional[str] = ..., shard: _Optional[_Union[Rules.Shard, str]] = ..., symbol: _Optional[str] = ..., read: _Optional[bool] = ..., slow: _Optional[bool] = ..., prices: _Optional[bool] = ..., refused_in_transit: _Optional[bool] = ..., approval: _Optional[str] = ..., rest: _Optional[str] = ..., rest_unique: _Optional[str] = ..., router: _Optional[str] = ..., guard: _Optional[str] = ..., scope: _Optional[str] = ..., kyc: _Optional[str] = ..., approval_case: _Optional[str] = ..., credential: _Optional[str] = ..., own_node: _Optional[bool] = ...) -> None: ...
