# frozen_string_literal: true

# As balancer.js, for redis-rb.

require "redis"

def succeed
  yield
rescue Redis::BaseError
  sleep 0.01
  retry
end

$stdout.sync = true
clients = Array.new(3) { Redis.new(host: "127.0.0.1", port: Integer(ARGV[0]), timeout: 60) }
abort "a node is no master" unless clients.all? { |client| client.call("ROLE").first == "master" }
turns = (1..).find do |turn|
  is_last = succeed { clients[0].get("new leader") }
  clients.each_with_index { |client, i| succeed { client.call("SADD", "rb", "#{i} #{turn}") } }
  puts "ready" if turn == 1
  sleep 0.01
  is_last
end
abort "an acknowledged write is lost" unless clients[0].scard("rb") == 3 * turns
