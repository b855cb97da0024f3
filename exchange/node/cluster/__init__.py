"""A node of a cluster: what stands between configuration, replication and the market of that node.

node.py          a data or DR node
arbiter_node.py  a vote, and an API that tells only how the cluster is
"""
