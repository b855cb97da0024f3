"""A whole trading day under faults, after which every record of its trades must agree."""
