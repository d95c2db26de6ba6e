using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types;
using KvNode.Shards.Copy;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Slots are copied between real stores while random commands change them. The mark stands at random keys, the clocks differ, and pieces
/// are late.</summary>
public sealed class RandomCopyTests
{
    [Fact]
    public void TheTargetHasTheSlotsAsTheSourceDoes() => Seeds.Run(nameof(TheTargetHasTheSlotsAsTheSourceDoes), static random =>
    {
        var endMs = Environment.TickCount64 + (long)Soak.Time(TimeSpan.Zero).TotalMilliseconds;
        for (var round = 0; round < 4 || Environment.TickCount64 < endMs; round++)
        {
            using var directory = new TempDirectory("copy");
            using (var move = new Move(directory, random, hasReplicas: round % 2 == 0))
            {
                move.Run();
            }

            Assert.Empty(Store.Verify(directory.Sub("target"), DataTypes.Layouts).Findings);
        }
    });

    private sealed class Move(TempDirectory directory, Random random, bool hasReplicas) : IDisposable
    {
        private readonly CopyNode _source = new(directory.Sub("source")) { Level = ClusterLevel.OfThisProgram };

        // Members that have no filter, and that flush, restart and install snapshots at other moments.
        private readonly CopyNode _sourceFollower = new(directory.Sub("source2")) { Level = ClusterLevel.OfThisProgram };
        private readonly CopyNode _target = new(directory.Sub("target")) { Level = ClusterLevel.OfThisProgram };
        private readonly CopyNode _targetFollower = new(directory.Sub("target2")) { Level = ClusterLevel.OfThisProgram };
        private readonly CopyLoad _load = new(random);
        private readonly SlotSet _slots = SlotSet.Where(_ => random.Next(5) > 0);
        private readonly Queue<byte[]> _inFlight = new();
        private readonly int _skewMs = random.Next(-1000, 1000);
        private bool _isSealed;

        private CopyNode[] Targets => [_target, _targetFollower];

        public void Dispose() => Array.ForEach([_source, _sourceFollower, .. Targets], static node => node.Dispose());

        public void Run()
        {
            Array.ForEach([_source, _sourceFollower, .. Targets], node => node.Run(hasReplicas ? "REPLICAS" : "DEL none"));
            Write(60);
            for (var attempt = random.Next(3); !TryCopy(isFlushed: attempt == 0); attempt++)
            {
                _inFlight.Clear();
                AtTargets(static target => target.Drop());
                AtTargets(target => target.Trim(_slots));
                Assert.Empty(_target.Describe(_slots));
                Write(40);
            }

            AtTargets(target => target.Take(_source));
            Compare();
            Assert.Empty(_target.Describe(SlotSet.All.Except(_slots)));
            Assert.Equal(_sourceFollower.Store.ComputeDigest(TestContext.Current.CancellationToken), _source.Store.ComputeDigest(TestContext.Current.CancellationToken));
            CompareStreams(_source, _sourceFollower);
            CompareStreams(_target, _targetFollower);

            var others = _source.Describe(SlotSet.All.Except(_slots));
            _ = _source.Trim(_slots);
            Assert.Equal(others, _source.Describe(SlotSet.All));
        }

        private static void CompareStreams(CopyNode first, CopyNode second)
        {
            Assert.Equal(first.Node.State.Replicas.Backlog?.End, second.Node.State.Replicas.Backlog?.End);
            var (one, other) = (first.ReplicaBytes, second.ReplicaBytes);
            Assert.True(one.AsSpan().EndsWith(other) || other.AsSpan().EndsWith(one), "two members send their replicas other bytes");
        }

        /// <returns>False when the copy must begin anew.</returns>
        private bool TryCopy(bool isFlushed)
        {
            using var queue = _source.Follow(_slots);
            using var walk = new CopyWalk(queue, Send);
            for (int step = 0, rest = 25; rest > 0; step++, rest -= walk.IsDone ? 1 : 0)
            {
                Write(random.Next(4));
                if (isFlushed && step == 10)
                {
                    Write([CopyNode.Encode([random.Next(2) == 0 ? "FLUSHALL" : "FLUSHDB"])]);
                }

                _source.Step(walk, keysMax: random.Next(10) == 0 ? 3000 : random.Next(1, 3));
                if (walk.IsVoid)
                {
                    return false;
                }

                Deliver(random.Next(4) == 0 ? random.Next(_inFlight.Count + 1) : 0);
                if (walk.IsDone && rest % 5 == 0)
                {
                    CatchUp(walk);
                }
            }

            CatchUp(walk);
            Assert.Null(queue.Problem);
            return true;
        }

        private void CatchUp(CopyWalk walk)
        {
            _isSealed = true;
            do
            {
                _source.Step(walk);
            }
            while (!walk.IsDone);
            _isSealed = false;
            Deliver(_inFlight.Count);
            Compare();
        }

        private void Compare()
        {
            var timeMs = Math.Max(_source.ClockMs, _target.Store.ClockMs);
            var expected = _source.Describe(_slots, timeMs);
            foreach (var actual in Targets.Select(target => target.Describe(_slots, timeMs)))
            {
                Assert.True(expected.SequenceEqual(actual), $"the source has\n{string.Join('\n', expected.Except(actual).Take(5))}\nthe target\n{string.Join('\n', actual.Except(expected).Take(5))}");
            }
        }

        /// <summary>The source goes on while a stretch is written.</summary>
        private void Send(byte[] piece)
        {
            _inFlight.Enqueue(piece);
            Write(!_isSealed && random.Next(8) == 0 ? 1 : 0);
        }

        private void Write(int entries)
        {
            for (; entries > 0; entries--)
            {
                Write(_load.NextEntry());
            }
        }

        private void Write(byte[][] entry)
        {
            _sourceFollower.ClockMs = _source.ClockMs += random.Next(80);
            _ = _source.Apply(entry);
            _ = _sourceFollower.Apply(entry);
            if (random.Next(60) == 0)
            {
                _source.Store.Checkpoint();
            }
        }

        private void Deliver(int pieces)
        {
            for (; pieces > 0; pieces--)
            {
                var piece = _inFlight.Dequeue();
                AtTargets(target => target.Import(piece, _slots));
                switch (random.Next(60))
                {
                    case 0:
                        _targetFollower.Restart();
                        break;
                    case 1:
                        _targetFollower.Node.Install(_target.Node);
                        break;
                    case < 8:
                        _targetFollower.Store.Checkpoint();
                        break;
                }
            }
        }

        private void AtTargets(Action<CopyNode> step)
        {
            foreach (var target in Targets)
            {
                target.ClockMs = Math.Max(target.ClockMs, _source.ClockMs + _skewMs);
                step(target);
            }
        }
    }
}
