apiVersion: v2
name: cache
description: A Memcached instance for the reports
version: 1.0.0
