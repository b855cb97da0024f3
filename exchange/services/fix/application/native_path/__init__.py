"""The gateway's native path, which docs/internals/fix-native-path.md describes.

C++ takes an ordinary request or frame of reports in one step, and makes the same changes to the
same objects as the Python code would. It keeps no state, so Python can take any next message.

A message is ordinary if Python would handle it without waiting, and a fixed record of the gateway
link holds it. Python translates the first of each shape, and C++ fills in that template.
"""
