using System.Numerics;
using System.Runtime.Intrinsics.X86;

namespace KvNode;

/// <summary>One step of <see cref="Crc32C"/>.</summary>
/// <remarks>The native program checks the CPU at each call of <see cref="BitOperations"/>, which takes longer than the step. So it is checked once.</remarks>
internal interface ICrcStep
{
    static abstract uint Add(uint crc, ulong data);

    static abstract uint Add(uint crc, uint data);

    static abstract uint Add(uint crc, ushort data);

    static abstract uint Add(uint crc, byte data);
}

internal readonly struct X64CrcStep : ICrcStep
{
    public static bool IsSupported => Sse42.IsSupported && Sse42.X64.IsSupported;

    public static uint Add(uint crc, ulong data) => (uint)Sse42.X64.Crc32(crc, data);

    public static uint Add(uint crc, uint data) => Sse42.Crc32(crc, data);

    public static uint Add(uint crc, ushort data) => Sse42.Crc32(crc, data);

    public static uint Add(uint crc, byte data) => Sse42.Crc32(crc, data);
}

internal readonly struct AnyCrcStep : ICrcStep
{
    public static uint Add(uint crc, ulong data) => BitOperations.Crc32C(crc, data);

    public static uint Add(uint crc, uint data) => BitOperations.Crc32C(crc, data);

    public static uint Add(uint crc, ushort data) => BitOperations.Crc32C(crc, data);

    public static uint Add(uint crc, byte data) => BitOperations.Crc32C(crc, data);
}
