# frozen_string_literal: true

# Empty Sidekiq jobs, for apps.sh: PORT=... JOBS=... sidekiq --require ./bench/sidekiq.rb
# One thread enqueues them one by one, and the process ends when its workers have run the last one.

require "sidekiq"

# Debian's Sidekiq is older than its redis-rb.
Redis.silence_deprecations = true

DONE = Queue.new

# It only counts.
class Empty
  include Sidekiq::Worker

  def perform(number) = DONE << number
end

Sidekiq.configure_server do |config|
  config.redis = { url: "redis://127.0.0.1:#{ENV.fetch("PORT")}" }
  config.logger.level = Logger::WARN
  config.on(:startup) do
    Thread.new do
      jobs = Integer(ENV.fetch("JOBS"))
      jobs.times { |number| Empty.perform_async(number) }
      jobs.times { DONE.pop }
      exit!(0)
    end.abort_on_exception = true
  end
end
