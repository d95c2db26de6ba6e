namespace KvNode.Commands.Table.Features;

/// <summary>Protects keys that the server writes from the writes of clients. Apply thread.</summary>
internal interface IWriteGuard
{
    /// <summary>Runs the command. One that harms such a key has no effect, and answers an error.</summary>
    void Run(WriteCommand command, ref WriteContext cx);

    /// <summary>For SWAPDB, which names no key.</summary>
    /// <returns>False after the error has been written.</returns>
    bool AdmitsSwap(scoped in WriteContext cx, int first, int second);
}
