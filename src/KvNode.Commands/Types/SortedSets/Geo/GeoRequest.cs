using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.SortedSets.Geo;

/// <summary>The command that searches around a place.</summary>
internal enum GeoForm
{
    /// <summary>GEORADIUS: longitude, latitude, radius and unit have fixed positions.</summary>
    Place,

    /// <summary>GEORADIUSBYMEMBER</summary>
    Member,

    /// <summary>GEOSEARCH</summary>
    Search,

    /// <summary>GEOSEARCHSTORE</summary>
    SearchAndStore,
}

/// <summary>A client's search: the area, and the form of the reply.</summary>
/// <param name="mayStore">The options STORE and STOREDIST are allowed.</param>
/// <param name="level">The cluster level whose options are known.</param>
internal struct GeoRequest(GeoForm form, bool mayStore, int level)
{
    private GeoPoint _center;
    private bool _isFromMember;
    private bool _isFromPlace;
    private double _width;
    private double _height;
    private bool _isCircle;
    private bool _isBox;
    private GeoPolygon? _polygon;
    private double _unit = 1;

    public readonly int Level => level;

    public bool WithDistance { get; private set; }

    public bool WithHash { get; private set; }

    public bool WithPlace { get; private set; }

    /// <summary>1: the nearest first, -1: the farthest first, 0: in no order.</summary>
    public int Direction { get; private set; }

    /// <summary>At most so many members; 0 = all.</summary>
    public long Count { get; private set; }

    /// <summary>The argument that names the key for the result; 0 = the client gets it.</summary>
    public int TargetAt { get; private set; }

    /// <summary>The distances are stored, not the places.</summary>
    public bool StoresDistance { get; private set; }

    /// <summary>Meters of the unit in which distances are returned.</summary>
    public readonly double Unit => _unit;

    /// <summary>Any members will do, if there are more than wanted.</summary>
    public bool IsAny { get; private set; }

    public readonly GeoArea Area => _polygon?.FindArea() ?? new(_center, _width * _unit, _height * _unit, _isCircle);

    /// <summary>Of the polygon; 0 for other shapes.</summary>
    public readonly int Vertices => _polygon?.Count ?? 0;

    public readonly int KeyAt => form == GeoForm.SearchAndStore ? 2 : 1;

    private readonly bool IsSearch => form is GeoForm.Search or GeoForm.SearchAndStore;

    /// <summary>False after the error.</summary>
    /// <param name="set">The key with the members from which a search can begin.</param>
    public bool TryRead(CommandArgs args, in SortedSetValue set, RespWriter reply)
    {
        TargetAt = form == GeoForm.SearchAndStore ? 1 : 0;
        if (!TryReadFixed(args, set, reply, out var at))
        {
            return false;
        }

        while (at < args.Count)
        {
            if (!TryReadFlag(args[at]))
            {
                var from = at;
                if (!TryReadOption(args, ref at, set, reply))
                {
                    return false;
                }

                if (at == from)
                {
                    return reply.Refuse(RespError.Syntax);
                }
            }

            at++;
        }

        var error = FindContradiction(args);
        if (error.Length > 0)
        {
            return reply.Refuse(Encoding.ASCII.GetBytes(error));
        }

        Direction = Count != 0 && Direction == 0 && !IsAny ? 1 : Direction;
        return true;
    }

    /// <summary>Reads what stands before the options.</summary>
    private bool TryReadFixed(CommandArgs args, in SortedSetValue set, RespWriter reply, out int at)
    {
        at = KeyAt + 1;
        switch (form)
        {
            case GeoForm.Place:
                at = 6;
                return GeoUnit.TryReadPoint(args, 2, reply, out _center) && TryReadCircle(args, 4, reply);
            case GeoForm.Member:
                // Without the key Redis does not look at the radius.
                at = 5;
                return !set.Exists || (TryFindMember(args[2], set, reply) && TryReadCircle(args, 3, reply));
            default:
                return true;
        }
    }

    private bool TryReadFlag(ReadOnlySpan<byte> word)
    {
        if (Ascii.EqualsIgnoreCase(word, "WITHDIST"u8))
        {
            return WithDistance = true;
        }

        if (Ascii.EqualsIgnoreCase(word, "WITHHASH"u8))
        {
            return WithHash = true;
        }

        if (Ascii.EqualsIgnoreCase(word, "WITHCOORD"u8))
        {
            return WithPlace = true;
        }

        if (Ascii.EqualsIgnoreCase(word, "ANY"u8))
        {
            return IsAny = true;
        }

        if (form == GeoForm.SearchAndStore && Ascii.EqualsIgnoreCase(word, "STOREDIST"u8))
        {
            return StoresDistance = true;
        }

        var direction = Ascii.EqualsIgnoreCase(word, "ASC"u8) ? 1 : Ascii.EqualsIgnoreCase(word, "DESC"u8) ? -1 : 0;
        Direction = direction == 0 ? Direction : direction;
        return direction != 0;
    }

    /// <summary>Reads an option with operands, and goes to the last of them. It stays where it is if there is no such option.</summary>
    private bool TryReadOption(CommandArgs args, ref int at, in SortedSetValue set, RespWriter reply)
    {
        var word = args[at];
        var operands = args.Count - at - 1;
        if (operands >= 1 && Ascii.EqualsIgnoreCase(word, "COUNT"u8))
        {
            return TryReadCount(args[++at], reply);
        }

        var isDistance = Ascii.EqualsIgnoreCase(word, "STOREDIST"u8);
        if (operands >= 1 && mayStore && !IsSearch && (isDistance || Ascii.EqualsIgnoreCase(word, "STORE"u8)))
        {
            StoresDistance = isDistance;
            TargetAt = ++at;
            return true;
        }

        return !IsSearch || TryReadSearch(args, ref at, operands, set, reply);
    }

    private bool TryReadSearch(CommandArgs args, ref int at, int operands, in SortedSetValue set, RespWriter reply)
    {
        var word = args[at];
        var hasOtherArea = _isFromPlace || _isFromMember || _isCircle || _isBox;
        if (!hasOtherArea && operands >= 2 && level >= Since.Redis8Commands && Ascii.EqualsIgnoreCase(word, "BYPOLYGON"u8))
        {
            at++;
            _polygon = GeoPolygon.Read(args, ref at, reply);
            return _polygon is not null;
        }

        if (_polygon is not null)
        {
            return true;
        }

        if (!_isFromPlace && operands >= 1 && Ascii.EqualsIgnoreCase(word, "FROMMEMBER"u8))
        {
            _isFromMember = true;
            at++;
            return !set.Exists || TryFindMember(args[at], set, reply);
        }

        if (!_isFromMember && operands >= 2 && Ascii.EqualsIgnoreCase(word, "FROMLONLAT"u8))
        {
            _isFromPlace = true;
            at += 2;
            return GeoUnit.TryReadPoint(args, at - 1, reply, out _center);
        }

        if (!_isBox && operands >= 2 && Ascii.EqualsIgnoreCase(word, "BYRADIUS"u8))
        {
            at += 2;
            return TryReadCircle(args, at - 1, reply);
        }

        if (!_isCircle && operands >= 3 && Ascii.EqualsIgnoreCase(word, "BYBOX"u8))
        {
            at += 3;
            return TryReadBox(args, at - 2, reply);
        }

        return true;
    }

    private bool TryReadCount(ReadOnlySpan<byte> text, RespWriter reply)
    {
        if (!CommandNumbers.TryParse(text, out var count))
        {
            return reply.Refuse(RespError.NotInteger);
        }

        if (count <= 0)
        {
            return reply.Refuse("ERR COUNT must be > 0"u8);
        }

        Count = count;
        return true;
    }

    private bool TryReadCircle(CommandArgs args, int at, RespWriter reply)
    {
        _isCircle = true;
        return GeoUnit.TryReadNumber(args[at], "radius"u8, reply, out _width)
            && GeoUnit.IsLength(_width, "radius"u8, reply)
            && GeoUnit.TryRead(args[at + 1], reply, out _unit);
    }

    private bool TryReadBox(CommandArgs args, int at, RespWriter reply)
    {
        _isBox = true;
        return GeoUnit.TryReadNumber(args[at], "width"u8, reply, out _width)
            && GeoUnit.TryReadNumber(args[at + 1], "height"u8, reply, out _height)
            && GeoUnit.IsLength(Math.Min(_width, _height), "height or width"u8, reply)
            && GeoUnit.TryRead(args[at + 2], reply, out _unit);
    }

    private bool TryFindMember(ReadOnlySpan<byte> member, in SortedSetValue set, RespWriter reply)
    {
        var isMember = set.TryGetScore(member, out var score);
        _center = isMember ? GeoCell.PointOf(score) : default;
        return isMember || reply.Refuse("ERR could not decode requested zset member"u8);
    }

    /// <returns>The error, or nothing.</returns>
    private readonly string FindContradiction(CommandArgs args)
    {
        var command = Encoding.ASCII.GetString(args[0]);
        return TargetAt > 0 && (WithDistance || WithHash || WithPlace)
                ? $"ERR {(form == GeoForm.SearchAndStore ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS")} is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
            : IsSearch && _polygon is null && !_isFromMember && !_isFromPlace ? $"ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for {command}"
            : IsSearch && _polygon is null && !_isCircle && !_isBox ? $"ERR exactly one of BYRADIUS and BYBOX can be specified for {command}"
            : IsAny && Count == 0 ? "ERR the ANY argument requires COUNT argument"
            : "";
    }
}
