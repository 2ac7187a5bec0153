image: docker.io/library/memcached:1.6.39
megabytes: 64
