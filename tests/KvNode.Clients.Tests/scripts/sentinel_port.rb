# frozen_string_literal: true

# redis-rb has a password for the data, and none for the Sentinel ports.

require "redis"

$stdout.sync = true
sentinels = ARGV.map { |port| { host: "127.0.0.1", port: Integer(port) } }
client = Redis.new(url: "redis://orders", sentinels: sentinels, role: :master, password: "secret", reconnect_attempts: 0, timeout: 60)
acknowledged = unknown = 0
begin
  loop do
    client.incr("count:rb")
    puts "ready" if (acknowledged += 1) == 1
    break if client.get("new leader")

    sleep 0.01
  end
rescue Redis::BaseError
  unknown += 1
  sleep 0.01
  retry
end
count = Integer(client.get("count:rb"))
abort "#{acknowledged} were acknowledged, #{unknown} may have been made, and the counter is #{count}" unless count.between?(acknowledged, acknowledged + unknown)
