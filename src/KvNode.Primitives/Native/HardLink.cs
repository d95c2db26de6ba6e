using System.Text;

namespace KvNode.Native;

/// <summary>Gives a file a second name.</summary>
public static unsafe class HardLink
{
    private static readonly delegate* unmanaged<byte*, byte*, int> LinkPointer = (delegate* unmanaged<byte*, byte*, int>)Libc.Export("link");

    /// <returns>False when the system refuses, as it does across file systems and on those without such links. The portable path does not ask.</returns>
    public static bool TryCreate(string path, string target)
    {
        fixed (byte* name = Encoding.UTF8.GetBytes(path + '\0'), existing = Encoding.UTF8.GetBytes(target + '\0'))
        {
            return !Platform.IsPortable && LinkPointer(existing, name) == 0;
        }
    }
}
