using System.Diagnostics;
using KvNode.Native;

namespace KvNode.Sockets;

/// <summary>The thread of a <see cref="SocketLoop"/>. A pass deals with the sockets on which something has happened and with posted work, and then
/// sends the replies. The work after the pass follows.</summary>
internal sealed class Poller(SocketLoop loop)
{
    /// <summary>A pass that takes longer is held up by something.</summary>
    private const int StuckMilliseconds = 50;

    // A reply waits a quarter of a millisecond for the rest of its pass, and for the command that runs then.
    private static readonly long SendWaitTicksMax = Stopwatch.Frequency / 4000;

    [ThreadStatic]
    private static Poller? t_current;

    private readonly byte[] _events = SocketEventSource.NewBuffer();
    private readonly Queue<Action> _afterPass = new();
    private readonly Queue<LoopWork> _sends = new();
    private List<LoopWork> _posted = [];
    private bool _gathersSends;
    private long _sentAt;

    // The next pass runs the posted work without a wake. A new poller may take over such work from the one that it replaces.
    private bool _hasOwnPosts = true;

    // When the pass under way began. 0: the thread sleeps.
    private long _passBegan;
    private int _isEnded;

    /// <summary>Null: the caller is on no poller's thread.</summary>
    public static Poller? Current => t_current;

    public SocketLoop Loop => loop;

    public int Index { get; } = loop.Index;

    /// <inheritdoc cref="SocketLoop.PassBegan"/>
    public long PassBegan => _passBegan;

    private bool IsOver => Volatile.Read(ref _isEnded) != 0 || loop.Scope.Ending.IsCancellationRequested;

    public void Start() => NodeWork.NewThread("sockets", Run, ThreadStacks.ApplyingBytes).Start();

    public void RunAfterPass(Action work)
    {
        if (!_afterPass.Contains(work))
        {
            _afterPass.Enqueue(work);
        }
    }

    /// <inheritdoc cref="SocketLoop.TrySendWithPass"/>
    public bool TrySendWithPass(LoopWork send)
    {
        if (_gathersSends)
        {
            _sends.Enqueue(send);
        }

        return _gathersSends;
    }

    /// <summary>This thread has posted work to its own loop, which needs no system call.</summary>
    /// <returns>False: it has been replaced, so the loop needs a wake.</returns>
    public bool TryNoteOwnPost() => _hasOwnPosts = !IsOver;

    /// <inheritdoc cref="SocketLoop.SendIfLate"/>
    public void SendIfLate()
    {
        if (_sends.Count > 0 && Stopwatch.GetTimestamp() - _sentAt > SendWaitTicksMax)
        {
            Send();
            _sentAt = Stopwatch.GetTimestamp();
        }
    }

    /// <summary>Ends the thread after its present pass, if that takes too long.</summary>
    /// <returns>True once: the caller puts another one in its place.</returns>
    public bool TryEndIfStuck() => Volatile.Read(ref _passBegan) is not 0 and var began
        && Stopwatch.GetElapsedTime(began).TotalMilliseconds > StuckMilliseconds && Interlocked.Exchange(ref _isEnded, 1) == 0;

    private void Run()
    {
        t_current = this;
        loop.AddPoller();
        while (!IsOver)
        {
            try
            {
                Poll();
            }
            catch (Exception e) when (loop.Scope.Catches(e))
            {
                // The connections of a stopping node still need their loop. No work may run twice.
                loop.Scope.OnUnhandled(e);
                _posted.Clear();
                loop.Events.Wake();
            }
        }

        loop.RemovePoller();
    }

    private void Poll()
    {
        while (!IsOver)
        {
            var timeoutMs = loop.PostDueWork();
            _hasOwnPosts |= timeoutMs == 0;
            var count = loop.Events.Wait(_events, _hasOwnPosts ? 0 : timeoutMs);
            Volatile.Write(ref _passBegan, _sentAt = Stopwatch.GetTimestamp());
            _gathersSends = true;
            RunPass(count);

            // The work after the pass may wait for a disk, so its replies leave at once.
            _gathersSends = false;
            Send();
            while (_afterPass.TryDequeue(out var work))
            {
                work();
            }

            Volatile.Write(ref _passBegan, 0);
        }
    }

    private void RunPass(int count)
    {
        if (_hasOwnPosts)
        {
            _hasOwnPosts = false;
            RunPosted();
        }

        for (var i = 0; i < count; i++)
        {
            var (key, events) = SocketEventSource.Read(_events, i);
            if (key == SocketEventSource.WakeKey)
            {
                RunPosted();
            }
            else
            {
                SendIfLate();
                loop.Find(key)?.OnEvents(events);
            }
        }
    }

    private void RunPosted()
    {
        loop.TakePosted(ref _posted);
        foreach (var work in _posted)
        {
            SendIfLate();
            work.Run();
        }

        _posted.Clear();
    }

    private void Send()
    {
        while (_sends.TryDequeue(out var send))
        {
            send.Run();
        }
    }
}
