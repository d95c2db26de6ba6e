# The Redis of an application, for parts/switch.sh. One server has an append-only file, and the other no command at all.
name: application

x-redis: &redis
  image: redis:8.8
  healthcheck:
    test: redis-cli ping | grep PONG
    interval: 3s
    retries: 100

services:
  redis:
    <<: *redis
    command: redis-server --appendonly yes --databases 32
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data:/data"]
  cache:
    <<: *redis
    ports: ["127.0.0.1:6380:6379"]
    volumes: ["./cache:/data"]

volumes:
  data:
