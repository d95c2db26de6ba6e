using KvNode.Testing;

namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>One client for each machine, which writes new keys and reads earlier ones all day, whatever state its node is in.</summary>
internal sealed class DayLoad : IDisposable
{
    public const int SmallValueBytes = 32;

    private const int RecentWrites = 50;
    private const int PauseMs = 15;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    private readonly Ledger _ledger;
    private readonly Thread[] _threads;
    private volatile int _valueBytes = SmallValueBytes;
    private volatile bool _isDisposed;

    public DayLoad(IEnumerable<Machine> machines, Ledger ledger)
    {
        _ledger = ledger;
        _threads = [.. machines.Select(machine => new Thread(() => Run(machine)) { IsBackground = true })];
        Array.ForEach(_threads, static thread => thread.Start());
    }

    /// <summary>0: the clients only read.</summary>
    public int ValueBytes
    {
        get => _valueBytes;
        set => _valueBytes = value;
    }

    public void Dispose()
    {
        _isDisposed = true;
        Array.ForEach(_threads, static thread => thread.Join());
    }

    private void Run(Machine machine)
    {
        while (!_isDisposed)
        {
            _ = machine.TryTalk(Timeout, client =>
            {
                while (!_isDisposed)
                {
                    WriteAndRead(client, machine.ToString());
                    Thread.Sleep(PauseMs);
                }

                return client;
            });
            Thread.Sleep(PauseMs);
        }
    }

    private void WriteAndRead(RespClient client, string node)
    {
        if (_ledger.Count is > 0 and var count)
        {
            var first = Random.Shared.Next(2) == 0 ? 0 : Math.Max(0, count - RecentWrites);
            var number = Random.Shared.Next(first, count);
            var sentAt = _ledger.Tick();
            _ledger.EndRead(number, sentAt, client.Call("GET", Ledger.KeyOf(number)), node);
        }

        if (ValueBytes is > 0 and var bytes)
        {
            var (number, value) = _ledger.BeginWrite(bytes);
            _ledger.EndWrite(number, client.Call("SET", Ledger.KeyOf(number), value), node);
        }
    }
}
