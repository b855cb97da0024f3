"""Run outage schedules on real processes, with their sockets, threads and disks."""
