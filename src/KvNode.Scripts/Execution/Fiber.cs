using System.Runtime.ExceptionServices;
using KvNode.Native;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>A thread for a part of a script: a coroutine, or calls too deep for the stack of the caller's thread.</summary>
/// <remarks>
/// The two threads take turns, so a machine never works on both. The host's methods run on the first caller's thread all the same: it
/// waits in <see cref="Resume"/> and makes their calls. A fiber in a fiber asks that thread itself, so each call costs one change of threads.
/// </remarks>
internal sealed class Fiber : IScriptHost, IDisposable
{
    /// <summary>To change to a thread and back takes about as long as so many steps.</summary>
    public const int SwitchSteps = 5000;

    private readonly Machine _machine;
    private readonly LargeStackThread _thread;
    private readonly Turn _fiberTurn = new();
    private readonly Turn _callerTurn = new();
    private IScriptHost _host = null!;
    private Fiber _outermost = null!;
    private Fiber _asker = null!;
    private Action? _work;
    private Action? _request;
    private Exception? _failure;
    private bool _isCanceled;

    public Fiber(Machine machine, int stackBytes)
    {
        _machine = machine;
        _thread = new LargeStackThread(Run, stackBytes);
    }

    public bool HasEnded { get; private set; }

    public long LastCallSteps => _host.LastCallSteps;

    /// <summary>Gives the thread a part to run. The part's exceptions come out of <see cref="Resume"/>.</summary>
    public Fiber With(Action work)
    {
        _work = work;
        HasEnded = false;
        return this;
    }

    /// <summary>Lets the part run until it ends or pauses.</summary>
    public void Resume(IScriptHost host)
    {
        (_host, _outermost) = host is Fiber caller ? (caller._host, caller._outermost) : (host, this);
        Switch(_fiberTurn, _callerTurn);
        while (_request is { } request)
        {
            _request = null;
            _asker.Try(request);
            Switch(_asker._fiberTurn, _callerTurn);
        }

        ThrowFailure();
    }

    /// <summary>For the part itself: lets the caller go on until the next <see cref="Resume"/>.</summary>
    public void Pause()
    {
        Switch(_callerTurn, _fiberTurn);
        if (_isCanceled)
        {
            throw new OperationCanceledException();
        }
    }

    public ReadOnlySpan<byte> Call(ScriptCommand command, int protocol)
    {
        // The command lies in the machine's buffer, where the other thread finds it.
        byte[] reply = [];
        Ask(() => reply = _host.Call(_machine.Commands.Command, protocol).ToArray());
        return reply;
    }

    public bool? IsPermitted(ScriptCommand command)
    {
        bool? isPermitted = null;
        Ask(() => isPermitted = _host.IsPermitted(_machine.Commands.Command));
        return isPermitted;
    }

    public void Log(ScriptLogLevel level, ReadOnlySpan<byte> message)
    {
        var copy = message.ToArray();
        Ask(() => _host.Log(level, copy));
    }

    /// <summary>Ends the thread. A part that has paused does not go on.</summary>
    public void Dispose()
    {
        _isCanceled = true;
        _fiberTurn.Give();
        _thread.Join();
    }

    private static void Switch(Turn to, Turn from)
    {
        to.Give();
        from.Wait();
    }

    private void Run()
    {
        Thread.CurrentThread.Name = "script";
        _fiberTurn.Wait();
        while (!_isCanceled)
        {
            Try(_work!);
            HasEnded = true;
            if (!_isCanceled)
            {
                Switch(_callerTurn, _fiberTurn);
            }
        }
    }

    private void Ask(Action request)
    {
        (_outermost._request, _outermost._asker) = (request, this);
        Switch(_outermost._callerTurn, _fiberTurn);
        ThrowFailure();
    }

    private void Try(Action action)
    {
        try
        {
            action();
        }
        catch (Exception e)
        {
            _failure = e;
        }
    }

    private void ThrowFailure()
    {
        if (_failure is not { } failure)
        {
            return;
        }

        _failure = null;
        if (failure is LuaException error)
        {
            // The old one carries a trace of all frames that it has left, and .NET would copy it at each further frame.
            throw new LuaException(error.Value) { Position = error.Position };
        }

        ExceptionDispatchInfo.Throw(failure);
    }

    /// <summary>A binary semaphore for one waiting thread. SemaphoreSlim yields before it sleeps, which costs a time slice on a busy machine.</summary>
    private sealed class Turn
    {
        // About 10 µs.
        private const int SpinsMax = 250;

        private readonly Native.Signal _signal = new();
        private volatile bool _isGiven;

        public void Give()
        {
            _isGiven = true;
            _signal.Set();
        }

        public void Wait()
        {
            for (var spins = 0; spins < SpinsMax && !_isGiven; spins++)
            {
                Thread.SpinWait(1);
            }

            for (_signal.Reset(); !_isGiven; _signal.Reset())
            {
                _signal.Wait(Timeout.Infinite);
            }

            _isGiven = false;
        }
    }
}
