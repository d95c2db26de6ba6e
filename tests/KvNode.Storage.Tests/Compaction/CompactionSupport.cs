using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

internal static class CompactionSupport
{
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    public static byte[] Key(int number) => Encoding.ASCII.GetBytes($"key:{number:D7}");

    public static void Until(Func<bool> happened) => Assert.True(SpinWait.SpinUntil(happened, Patience));

    extension(Store store)
    {
        public void Write(Action<WriteView> write)
        {
            using var batch = new TestBatch(store, store.AppliedIndex + 1);
            write(batch.View);
        }

        /// <summary>Sets the keys from <paramref name="first"/> on, each to a value of its own.</summary>
        public void Fill(int first, int count, int valueBytes = 100) => store.Write(view =>
        {
            var value = new byte[valueBytes];
            for (var number = first; number < first + count; number++)
            {
                _ = BitConverter.TryWriteBytes(value, number);
                view.SetString(Key(number), value);
            }
        });

        public CompactionStatus AwaitCompaction()
        {
            Until(() => !store.Compactor.Status.IsInProgress);
            return store.Compactor.Status;
        }

        public void Compact()
        {
            Assert.Null(store.Compactor.Start());
            store.AssertCompacted();
        }

        public void AssertCompacted()
        {
            var status = store.AwaitCompaction();
            Assert.Null(status.LastError);
            Assert.Equal(CompactionOutcome.Done, status.LastOutcome);
        }

        /// <summary>Runs on the compaction's thread when it first comes to the step.</summary>
        public void OnceAt(CompactionStep step, Action action)
        {
            var isDue = true;
            store.Compactor.Failpoint = at =>
            {
                if (at == step && isDue)
                {
                    isDue = false;
                    action();
                }
            };
        }
    }
}
