apiVersion: v2
name: lockstep
description: One Lockstep cluster and its services
version: 0.5.0
appVersion: 0.5.0
