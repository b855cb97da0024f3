"""The event table: its blocks, their storage, and how several sources become one stream."""
