using KvNode.Server.Front;

namespace KvNode.Simulation.Front;

/// <summary>The cases that the runs have met.</summary>
internal sealed record FrontCounts
{
    public int Reads { get; set; }

    public int Writes { get; set; }

    public int Unknown { get; set; }

    public int Refused { get; set; }

    public int RepeatedReads { get; set; }

    public int PagesBeforeChange { get; set; }

    public int Moves { get; set; }

    public void Add(FrontOperation[] operations)
    {
        Reads += operations.Count(static operation => operation is { HasSucceeded: true, Written: null });
        Writes += operations.Count(static operation => operation is { HasSucceeded: true, Written: not null });
        Unknown += operations.Count(static operation => operation.HasSucceeded is null);
        Refused += operations.Count(static operation => operation.HasSucceeded == false);
    }
}

/// <summary>Three modelled shards and some fronts, from one seed. Each event is one step of a front, a session, a member or a move.</summary>
internal sealed class FrontWorld
{
    public const int ShardCount = 3;

    private const int CommandsOfClient = 20;
    private const int EventsMax = 1_000_000;

    private readonly Dice _dice;
    private readonly ModelShard[] _shards = [new(quarters: 0b1001), new(quarters: 0b0010), new(quarters: 0b0100)];
    private readonly List<ModelChannel> _channels = [];
    private readonly int[] _keys;
    private readonly (double Chance, Action Step)[] _background;
    private (int Quarter, int[] Values)? _move;
    private int _lastValue;
    private int _tokenSteps;

    private FrontWorld(ulong seed, FrontCounts counts)
    {
        _dice = new Dice(seed);
        Counts = counts;
        PipelineShare = _dice.Pick<double>([0, 0.5, 1]);
        _keys = [.. Enumerable.Range(0, ModelKeys.Count).OrderBy(_ => _dice.Number()).Take(_dice.Between(2, ModelKeys.Count))];
        _background =
        [
            (_dice.Pick<double>([0, 0.01, 0.05, 0.2]), StepMove),
            (_dice.Pick<double>([0, 0.005, 0.03]), BreakLink),
            (_dice.Pick<double>([0, 0.05, 0.4]), PassToken),
            .. _shards.SelectMany(static shard => shard.Members).Select(member => (_dice.Pick<double>([0.2, 0.5, 1]), (Action)(() => CatchUp(member)))),
        ];
    }

    public FrontHistory History { get; } = new();

    public FrontCounts Counts { get; }

    public double PipelineShare { get; }

    /// <summary>By quarter, as MOVED names them. During a move that is the target.</summary>
    public ulong[] Owners { get; } = [0, 1, 2, 0];

    /// <returns>Null: all was right.</returns>
    public static ViolationException? Run(ulong seed, FrontCounts counts)
    {
        try
        {
            new FrontWorld(seed, counts).Run();
            return null;
        }
        catch (ViolationException violation)
        {
            return violation;
        }
    }

    public int DrawKey() => _dice.Pick(_keys);

    public int DrawValue() => _dice.Chance(0.3) ? 0 : ++_lastValue;

    public ModelChannel Open(ulong shard)
    {
        _channels.Add(new ModelChannel(_dice.Pick(_shards[shard].Members)));
        return _channels[^1];
    }

    public bool TryWrite(ModelShard shard, FrontOperation write)
    {
        if (!shard.TryWrite(write.Keys[0], write.Written!.Value))
        {
            return false;
        }

        History.Commit(write);
        return true;
    }

    private void Run()
    {
        var fronts = Enumerable.Range(0, _dice.Between(1, 3)).Select(_ => new ModelFront(this, _dice).Run(CommandsOfClient).GetEnumerator()).ToList();
        for (var events = 0; fronts.Count > 0 || _channels.Exists(static channel => !channel.IsIdle); events++)
        {
            Expect.That(events < EventsMax, "progress", "a client gets no reply");
            foreach (var (chance, step) in _background)
            {
                if (_dice.Chance(chance))
                {
                    step();
                }
            }

            _ = _channels.RemoveAll(static channel => channel is { IsClosed: true, IsIdle: true });
            var actor = _dice.Next(fronts.Count + _channels.Count);
            if (actor >= fronts.Count)
            {
                _channels[actor - fronts.Count].Step();
            }
            else if (fronts[actor].Current is not { Fate: Fate.Sent } && !fronts[actor].MoveNext())
            {
                fronts.RemoveAt(actor);
            }
        }

        History.JudgeRefusals();
    }

    /// <summary>A member applies some entries, and more if it is far behind.</summary>
    private void CatchUp(ModelMember member)
    {
        for (var left = _dice.Between(1, 1 + ((member.Shard.Log.Count - member.Applied) / 3)); left > 0; left--)
        {
            member.Apply();
        }
    }

    /// <summary>No shard serves the slots between the two steps of a move.</summary>
    private void StepMove()
    {
        if (_move is { } move)
        {
            _shards[Owners[move.Quarter]].Take(move.Quarter, move.Values);
            _move = null;
            Counts.Moves++;
            return;
        }

        var quarter = _dice.Next(ModelKeys.Quarters);
        _move = (quarter, _shards[Owners[quarter]].GiveAway(quarter));
        Owners[quarter] = (Owners[quarter] + (ulong)_dice.Between(1, 2)) % ShardCount;
    }

    private void BreakLink()
    {
        if (_channels.Count > 0)
        {
            _dice.Pick(_channels).Close(_dice);
        }
    }

    /// <summary>A client of the data ports makes one of two keys, and then deletes the other. So both come and go, and one is always there.</summary>
    private void PassToken()
    {
        var (key, value) = (_tokenSteps % 4) switch
        {
            0 => (_keys[0], ++_lastValue),
            1 => (_keys[1], 0),
            2 => (_keys[1], ++_lastValue),
            _ => (_keys[0], 0),
        };
        _tokenSteps += TryWrite(_shards[Owners[ModelKeys.QuarterOf(key)]], new FrontOperation([key], value)) ? 1 : 0;
    }
}
