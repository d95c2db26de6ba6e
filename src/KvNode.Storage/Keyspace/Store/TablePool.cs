using System.Numerics;

namespace KvNode.Storage;

/// <summary>A bit for each table of user keys that a database has or had. Any thread.</summary>
/// <remarks>The batch in progress takes more. The flush thread gives those back that were taken when the buffer was sealed, and that no database has
/// and LMDB has no records of.</remarks>
internal sealed class TablePool
{
    private readonly Lock _gate = new();
    private BigInteger _taken;
    private BigInteger _atSeal;

    public BigInteger Taken
    {
        get
        {
            using var locked = _gate.EnterScope();
            return _taken;
        }
    }

    public void Reset(BigInteger inUse)
    {
        using var locked = _gate.EnterScope();
        _taken = _atSeal = inUse;
    }

    public void Take(BigInteger tables)
    {
        using var locked = _gate.EnterScope();
        if (tables != _taken)
        {
            _taken |= tables;
        }
    }

    public void Seal()
    {
        using var locked = _gate.EnterScope();
        _atSeal = _taken;
    }

    public void Flushed(BigInteger inUse)
    {
        using var locked = _gate.EnterScope();
        _taken &= ~(_atSeal & ~inUse);
        _atSeal &= inUse;
    }
}
