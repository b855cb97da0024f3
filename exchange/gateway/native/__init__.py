"""The codec of the order session in C++."""
