using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets.Geo;

/// <summary>The members that a search has found, in the order that the client wants.</summary>
internal sealed class FoundPlaces
{
    // The geometry of one member. The C library sorts out those that are far away, and nodes may differ in that: so all cost the same.
    private const int MemberSteps = 200;
    private const int Level2MemberSteps = 60;

    private readonly MemberList _members;
    private readonly List<double> _distances = [];
    private readonly int[] _order;

    private FoundPlaces(in SortedSetValue set, in GeoRequest request, int bytesMax, WorkMeter meter)
    {
        _members = new MemberList(bytesMax, meter);
        meter.Compute((long)request.Vertices * GeoPolygon.VertexSteps);
        var (area, memberSteps) = (request.Area, request.Level >= Since.FullPrices ? MemberSteps : Level2MemberSteps);
        var needsDistances = request.WithDistance || request.StoresDistance || request.Direction != 0;
        foreach (var cell in set.Exists ? area.FindCells() : [])
        {
            using var members = set.Scan(cell.Scores);
            while (!(request.IsAny && _members.Count >= request.Count) && members.MoveNext())
            {
                meter.Compute(memberSteps + request.Vertices);
                var score = members.Score;
                var point = GeoCell.PointOf(score);
                if (area.Contains(point))
                {
                    _members.Add(members.Member, score);
                    _distances.Add(needsDistances ? area.DistanceTo(point) : 0);
                }
            }
        }

        _order = new int[_members.Count];
        for (var i = 0; i < _order.Length; i++)
        {
            _order[i] = i;
        }

        if (request.Direction is not 0 and var direction)
        {
            _members.PayForSorting();
            SortByDistance(direction);
        }

        Count = request.Count == 0 ? _order.Length : (int)Math.Min(request.Count, _order.Length);
    }

    public int Count { get; }

    public ReadOnlySpan<byte> this[int index] => _members[_order[index]];

    /// <exception cref="Protocol.Resp.ReplyTooLargeException">They need more memory.</exception>
    public static FoundPlaces Find(in SortedSetValue set, in GeoRequest request, int bytesMax, WorkMeter meter) => new(set, request, bytesMax, meter);

    public double ScoreOf(int index) => _members.ScoreOf(_order[index]);

    /// <summary>In meters; 0 unless the request returns or stores distances, or sorts by them.</summary>
    public double DistanceOf(int index) => _distances[_order[index]];

    /// <summary>Members at the same distance stay in their order. A distance that is no number counts as the least.</summary>
    private void SortByDistance(int direction)
    {
        var keys = new double[_order.Length];
        for (var i = 0; i < keys.Length; i++)
        {
            keys[i] = direction * (double.IsNaN(_distances[i]) ? -1 : _distances[i]);
        }

        Array.Sort(keys, _order);
        for (var (first, end) = (0, 1); first < keys.Length; end++)
        {
            if (end == keys.Length || keys[end] != keys[first])
            {
                _order.AsSpan(first..end).Sort();
                first = end;
            }
        }
    }
}
