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
        var (area, memberSteps) = (request.Area, request.Level >= ClusterLevel.Third ? MemberSteps : Level2MemberSteps);
        foreach (var cell in set.Exists ? area.FindCells() : [])
        {
            using var members = set.Scan(cell.Scores);
            while (!(request.IsAny && _members.Count >= request.Count) && members.MoveNext())
            {
                meter.Compute(memberSteps + request.Vertices);
                if (area.Contains(GeoCell.PointOf(members.Score), out var distance))
                {
                    _members.Add(members.Member, members.Score);
                    _distances.Add(distance);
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

            // Members at the same distance stay in their order.
            _order.AsSpan().Sort((left, right) => direction * _distances[left].CompareTo(_distances[right]) is not 0 and var order ? order : left - right);
        }

        Count = request.Count == 0 ? _order.Length : (int)Math.Min(request.Count, _order.Length);
    }

    public int Count { get; }

    public ReadOnlySpan<byte> this[int index] => _members[_order[index]];

    /// <exception cref="Protocol.Resp.ReplyTooLargeException">They need more memory.</exception>
    public static FoundPlaces Find(in SortedSetValue set, in GeoRequest request, int bytesMax, WorkMeter meter) => new(set, request, bytesMax, meter);

    public double ScoreOf(int index) => _members.ScoreOf(_order[index]);

    /// <summary>In meters.</summary>
    public double DistanceOf(int index) => _distances[_order[index]];
}
