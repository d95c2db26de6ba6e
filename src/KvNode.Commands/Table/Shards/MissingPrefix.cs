using KvNode.Commands.Settings;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Shards;

/// <summary>Finds the prefix that <c>spread-keys</c> lacks for the keys of one command or transaction to have one slot.</summary>
/// <remarks>A library names its lock <c>lock:{cache:a}</c> so that it hashes to the slot of <c>cache:a</c>. With <c>spread-keys cache:*</c> the lock is anchored,
/// and its tag does not count. The application cannot keep the two keys apart, but the operator can spread <c>lock:{cache:*</c> too.</remarks>
internal struct MissingPrefix
{
    // The slots that the keys would have if all were spread.
    private CallKeys _hashed;

    // Of the first anchored key.
    private string? _prefix;

    /// <summary>As a word of the setting; null: no prefix would help.</summary>
    public readonly string? Word => _hashed.IsCrossSlot || _prefix is null || PrefixList.Parse(_prefix) is null ? null : _prefix;

    public void Add(CommandSpec spec, CommandArgs args, in KeyScope scope)
    {
        if (!scope.Rule.HasAnchor || scope.Database != 0 || _hashed.IsCrossSlot)
        {
            return;
        }

        _hashed.Add(spec, args, scope with { Rule = SpreadRule.Everything });
        foreach (var at in new KeyPositions(spec, args))
        {
            if (_prefix is null && !scope.Rule.IsSpread(scope.Database, args[at]))
            {
                _prefix = RequestExample.PrefixOf(args[at], scope).TrimEnd('*') + "*";
            }
        }
    }
}
