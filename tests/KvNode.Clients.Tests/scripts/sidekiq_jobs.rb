# frozen_string_literal: true

# Sidekiq: its jobs, and the program that enqueues them. Sidekiq's own program loads this file too.

require "sidekiq"
require "tempfile"
require "tmpdir"

PORT = ENV["PORT"]

# Debian's Sidekiq is older than its redis-rb.
Redis.silence_deprecations = true

Sidekiq.configure_server do |config|
  config.redis = { url: "redis://127.0.0.1:#{PORT}" }
  config.options[:poll_interval_average] = 0.5
  config.logger.level = ENV["FAILED"] ? Logger::ERROR : Logger::WARN
end

# Each run is one line, written at once.
class Note
  include Sidekiq::Worker

  def perform(job)
    File.open(ENV["JOBS"], "a") { |file| file.syswrite("#{job} #{PORT}\n") }
  end
end

# A job that fails goes to a sorted set, and comes back from there.
class FailOnce
  include Sidekiq::Worker
  sidekiq_options retry: 1
  sidekiq_retry_in { 0 }

  def perform(job)
    count = Sidekiq.redis { |redis| redis.incr("sidekiq:#{job}") }
    raise "once" if count == 1

    Note.new.perform(job)
  end
end

# Each tenth one fails once. A file notes that, because a job's own write could be refused.
class Bulky
  include Sidekiq::Worker
  sidekiq_options retry: 1
  sidekiq_retry_in { 1 }

  def perform(job, _ballast)
    failed = File.join(ENV["FAILED"], job.to_s)
    if (job % 10).zero? && !File.exist?(failed)
      File.write(failed, "")
      raise "once"
    end

    Note.new.perform(job)
  end
end

# Workers in processes of their own, which die with this one.
class Workers
  def initialize(ports)
    @file = Tempfile.new
    @notes = []
    @pids = ports.map do |port|
      environment = { "PORT" => port, "JOBS" => @file.path }
      spawn(environment, "setpriv", "--pdeathsig", "KILL", "sidekiq", "--require", File.expand_path(__FILE__), "--concurrency", "4", "--timeout", "5")
    end
  end

  # The jobs that ran, and the workers that ran them.
  def notes
    raise "a worker has ended" if @pids.any? { |pid| Process.wait(pid, Process::WNOHANG) }

    # A read can end within a line that is being appended.
    *lines, @rest = "#{@rest}#{@file.read}".split("\n", -1)
    @notes.concat(lines.map(&:split))
  end

  def ran = notes.map(&:first)

  def stop
    @pids.each { |pid| Process.kill("TERM", pid) }
    @pids.each { |pid| Process.wait(pid) }
  end
end

def wait_for
  sleep(0.01) until yield
end

def connect(port)
  Sidekiq.redis = { url: "redis://127.0.0.1:#{port}" }
end

def everyday(node)
  connect(node)
  workers = Workers.new([node])
  Note.perform_async("now")
  Note.perform_in(0.1, "later")
  FailOnce.perform_async("again")
  Sidekiq::Client.push_bulk("class" => Note, "args" => [["one"], ["two"]])
  wait_for { workers.ran.sort == %w[again later now one two] }
  workers.stop
end

# Each job runs once, also those that are enqueued while the leader dies. One that is enqueued again after an error may run twice.
def survive(cluster)
  connect(cluster[0])
  client = Redis.new(port: cluster[1])
  workers = Workers.new(cluster)
  count = 0
  twice = []
  add = lambda do
    count += 1
    begin
      Note.perform_async(count)
    rescue Redis::BaseError
      twice << count.to_s
      sleep(0.01)
      retry
    end
  end
  add.call until workers.notes.map(&:last).uniq.size == cluster.size
  through_failover(client, &add)
  add.call while count < ENV["KVNODE_JOBS"].to_i

  wait_for { workers.ran.uniq.size == count }
  again = workers.ran.tally.select { |_, times| times > 1 }.keys
  puts "#{count} jobs, #{again.size} ran again, #{twice.size} enqueued again"
  raise "ran again: #{again}" unless (again - twice).empty?

  workers.stop
end

# As in survive.js.
def through_failover(client)
  left = 20
  (1..).each do |i|
    yield
    begin
      left -= 1 if client.get("new leader")
    rescue Redis::BaseError
      sleep(0.01)
    end
    puts "ready" if i == 5
    return if left.zero?
  end
end

# See FullDiskQueueTests.
def drain(ports)
  connect(ports.last)
  jobs = refusals = 0
  add = lambda do
    Bulky.perform_async(jobs, SecureRandom.base64(40_000))
    jobs += 1
    refusals = 0
  rescue Redis::CommandError => e
    raise unless e.message.include?("MISCONF")

    refusals += 1
    sleep(0.01)
  end
  add.call while refusals < 200
  queued = jobs
  workers = Workers.new(ports)
  add.call while jobs < queued * 5 / 4
  wait_for { workers.ran.uniq.size == jobs }
  workers.stop
  puts "#{queued} queued, #{jobs} ran"
end

if ARGV.first == "drain"
  Dir.mktmpdir do |directory|
    ENV["FAILED"] = directory
    drain(ARGV.drop(1))
  end
elsif !Sidekiq.server?
  $stdout.sync = true
  node, *cluster = ARGV
  everyday(node)
  survive(cluster)
end
