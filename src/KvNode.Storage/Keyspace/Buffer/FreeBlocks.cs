using System.Numerics;

namespace KvNode.Storage;

/// <summary>Memory of a write buffer that holds one large value.</summary>
internal readonly record struct Block(nint Address, int Bytes);

/// <summary>Blocks that can be used again, by size class. Writer only.</summary>
internal sealed class FreeBlocks
{
    private const int ClassBits = 3;
    private const int ClassesPerDoubling = 1 << ClassBits;

    private readonly Stack<Block>?[] _classes = new Stack<Block>?[32 * ClassesPerDoubling];

    public void Add(Block block) => (_classes[ClassOf(block.Bytes)] ??= new()).Push(block);

    /// <summary>Finds a block of this size, or of up to twice as much.</summary>
    public bool TryTake(int bytes, out Block block)
    {
        foreach (var blocks in _classes.AsSpan(ClassOf(bytes), ClassesPerDoubling + 1))
        {
            if (blocks is { Count: > 0 } && blocks.Peek().Bytes >= bytes)
            {
                block = blocks.Pop();
                return true;
            }
        }

        block = default;
        return false;
    }

    private static int ClassOf(int bytes)
    {
        var shift = BitOperations.Log2((uint)bytes) - ClassBits;
        return (shift * ClassesPerDoubling) + (bytes >> shift);
    }
}
