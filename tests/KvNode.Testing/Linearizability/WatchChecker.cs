namespace KvNode.Testing.Linearizability;

/// <summary>Finds a transaction that has run although a watched key was written. Values cannot show that if the key was absent before and after.</summary>
internal static class WatchChecker
{
    /// <exception cref="ImpossibleResultException">A write lies wholly between such a transaction's WATCH and its EXEC.</exception>
    public static void Check(IReadOnlyList<Operation> history)
    {
        ILookup<string, Operation>? writes = null;
        foreach (var transaction in history.Where(static operation => operation is { IsKnown: true, WatchedAt: not Operation.Never }))
        {
            writes ??= history.Where(HasWritten).SelectMany(static write => write.Keys, static (write, key) => (Write: write, Key: key))
                .ToLookup(static pair => pair.Key, static pair => pair.Write, StringComparer.Ordinal);
            var missed = transaction.Keys.SelectMany(key => writes[key])
                .FirstOrDefault(write => write.CalledAt > transaction.WatchedAt && write.ReturnedAt < transaction.CalledAt);
            if (missed is not null)
            {
                throw new ImpossibleResultException("a transaction has run although a watched key was written", missed, transaction);
            }
        }
    }

    private static bool HasWritten(Operation operation) =>
        operation is { IsKnown: true, Values.Length: > 0 } and not { Kind: OperationKind.SetIfAbsent, Found: [null] };
}
