apiVersion: v2
name: lockstep
description: One Lockstep cluster and its services
version: 0.6.0
appVersion: 0.6.0
