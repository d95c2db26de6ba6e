using System.Runtime.InteropServices;

namespace KvNode.Native;

/// <summary>Keeps a handle open during a call.</summary>
/// <exception cref="ObjectDisposedException">The handle is closed.</exception>
internal readonly ref struct Descriptor
{
    private readonly SafeHandle _file;

    public Descriptor(SafeHandle file)
    {
        var isAdded = false;
        file.DangerousAddRef(ref isAdded);
        _file = file;
    }

    public int Number => (int)_file.DangerousGetHandle();

    public void Dispose() => _file.DangerousRelease();
}
