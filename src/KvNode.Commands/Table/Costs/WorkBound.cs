namespace KvNode.Commands.Table.Costs;

/// <summary>The bound of the work of a command or a transaction, as far as its rows and arguments show without a look at the store.</summary>
internal enum WorkBound
{
    /// <summary>The arguments bound the work, as those of SET do.</summary>
    Arguments,

    /// <summary>The call looks at few values, as APPEND does. So its work is small while the store holds no long value.</summary>
    ShortValues,

    /// <summary>Only an estimate can tell, as for SORT.</summary>
    None,
}
