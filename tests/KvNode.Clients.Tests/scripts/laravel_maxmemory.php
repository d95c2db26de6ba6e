<?php

// See MaxMemoryQueueTests.

require 'Illuminate/Queue/autoload.php';
require 'Illuminate/Events/autoload.php';

use Illuminate\Container\Container;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Queue\Capsule\Manager;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Redis\RedisManager;

const JOBS = 40;

class Work
{
    public static array $done = [];

    public function fire($job, $number)
    {
        if ($number % 5 === 0 && $job->attempts() === 1) {
            throw new RuntimeException('once');
        }

        self::$done[$number] = true;
        $job->delete();
    }
}

class Reporter implements ExceptionHandler
{
    public function report(Throwable $e) { fwrite(STDERR, $e->getMessage() . "\n"); }
    public function shouldReport(Throwable $e) { return true; }
    public function render($request, Throwable $e) {}
    public function renderForConsole($output, Throwable $e) {}
}

function check(bool $isSo, string $problem)
{
    if (!$isSo) {
        throw new LogicException($problem);
    }
}

$app = new Container();
$events = new Illuminate\Events\Dispatcher($app);
$redis = new RedisManager($app, 'phpredis', ['default' => ['host' => '127.0.0.1', 'port' => (int) $argv[1]]]);
$app->instance(Dispatcher::class, $events);
$app->instance('redis', $redis);
$capsule = new Manager($app);
$capsule->addConnection(['driver' => 'redis', 'connection' => 'default', 'queue' => 'work', 'retry_after' => 3600]);
$queue = $capsule->getConnection();
$worker = new Worker($capsule->getQueueManager(), $events, new Reporter(), fn () => false);
$options = new WorkerOptions(sleep: 0, maxTries: 3);

for ($number = 1; $number <= JOBS; $number++) {
    $number % 4 === 0 ? $queue->later(0, 'Work', $number) : $queue->push('Work', $number);
}

$redis->set('queues:filler', str_repeat('x', 2 << 20));
try {
    $queue->push('Work', 0);
    check(false, 'the limit has not refused a new job');
} catch (RedisException $e) {
    check(str_contains($e->getMessage(), 'OOM'), $e->getMessage());
}

// Laravel pauses for a second after a refused pop, so the worker goes on only while it gets somewhere.
do {
    $before = [count(Work::$done), $redis->llen('queues:work')];
    $worker->runNextJob('default', 'work', $options);
} while ($before !== [count(Work::$done), $redis->llen('queues:work')]);

echo count(Work::$done) . " ran at the limit\n";
$redis->del('queues:filler');
while (count(Work::$done) < JOBS) {
    check($queue->size() + count(Work::$done) === JOBS, 'jobs are lost: ' . $queue->size() . ' are queued');
    $worker->runNextJob('default', 'work', $options);
}

echo count(Work::$done) . ' of ' . JOBS . " ran\n";
