using System.ComponentModel;
using System.Runtime.InteropServices;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>A thread whose stack costs only the pages that it touches.</summary>
/// <remarks>The whole stack of an ordinary thread counts against <c>ulimit -d</c>. Linux exempts a mapping that grows down, and keeps a guard gap below it.</remarks>
public sealed unsafe class LargeStackThread
{
    // More than pthread_attr_t has on any platform.
    private const int AttributeWords = 16;

    private static readonly delegate* unmanaged<long*, int> InitPointer = (delegate* unmanaged<long*, int>)Libc.Export("pthread_attr_init");
    private static readonly delegate* unmanaged<long*, int> DestroyPointer = (delegate* unmanaged<long*, int>)Libc.Export("pthread_attr_destroy");
    private static readonly delegate* unmanaged<nuint, void**, int> JoinPointer = (delegate* unmanaged<nuint, void**, int>)Libc.Export("pthread_join");

    private static readonly delegate* unmanaged<long*, byte*, nuint, int> SetStackPointer =
        (delegate* unmanaged<long*, byte*, nuint, int>)Libc.Export("pthread_attr_setstack");

    private static readonly delegate* unmanaged<nuint*, long*, delegate* unmanaged<nint, nint>, nint, int> CreatePointer =
        (delegate* unmanaged<nuint*, long*, delegate* unmanaged<nint, nint>, nint, int>)Libc.Export("pthread_create");

    private readonly byte* _stack;
    private readonly nuint _stackBytes;
    private readonly nuint _thread;
    private readonly Thread? _portable;

    /// <summary>Starts it. The caller must <see cref="Join"/> it once.</summary>
    /// <param name="run">It throws nothing.</param>
    /// <exception cref="InsufficientMemoryException">The system refuses the stack or the thread.</exception>
    public LargeStackThread(Action run, int stackBytes)
    {
        if (Platform.IsPortable)
        {
            _portable = StartPortably(run, stackBytes);
            return;
        }

        _stackBytes = (nuint)stackBytes;
        _stack = Libc.Map(_stackBytes, flags: MAP_GROWSDOWN | MAP_STACK);
        var attributes = stackalloc long[AttributeWords];
        Require(InitPointer(attributes));
        Require(SetStackPointer(attributes, _stack, _stackBytes));
        var handle = GCHandle.Alloc((NodeScope.Current, run));
        nuint thread;
        var error = CreatePointer(&thread, attributes, &Run, GCHandle.ToIntPtr(handle));
        _ = DestroyPointer(attributes);
        if (error != 0)
        {
            handle.Free();
            Libc.UnmapMemory(_stack, _stackBytes);
            throw Libc.OutOfMemory("pthread_create", error);
        }

        _thread = thread;
    }

    /// <summary>Waits for its end, and frees its stack.</summary>
    public void Join()
    {
        if (Platform.IsPortable)
        {
            _portable!.Join();
            return;
        }

        Require(JoinPointer(_thread, null));
        Libc.UnmapMemory(_stack, _stackBytes);
    }

    private static Thread StartPortably(Action run, int stackBytes)
    {
        var scope = NodeScope.Current;
        var thread = new Thread(RunInScope, stackBytes) { IsBackground = true };
        try
        {
            thread.UnsafeStart();
            return thread;
        }
        catch (Exception e) when (e is OutOfMemoryException or ThreadStartException)
        {
            throw Libc.OutOfMemory("the start of a thread", e);
        }

        void RunInScope()
        {
            scope.Enter();
            run();
        }
    }

    private static void Require(int error)
    {
        if (error != 0)
        {
            throw new Win32Exception(error);
        }
    }

    [UnmanagedCallersOnly]
    private static nint Run(nint state)
    {
        var handle = GCHandle.FromIntPtr(state);
        var (scope, run) = ((NodeScope, Action))handle.Target!;
        handle.Free();
        scope.Enter();
        run();
        return 0;
    }
}
