namespace KvNode.Commands.Types.SortedSets.Geo;

/// <summary>A circle, a polygon, or a rectangle whose sides go north and east, around a place.</summary>
/// <param name="Width">Of the rectangle, in meters; for a circle its radius.</param>
/// <param name="Height">0 for a circle.</param>
internal readonly record struct GeoArea(GeoPoint Center, double Width, double Height, bool IsCircle)
{
    // Half of the equator on Mercator's map, in meters.
    private const double MapRadius = 20037726.37;

    /// <summary>The area is only this part of the circle; null for most.</summary>
    public GeoPolygon? Polygon { get; init; }

    private double Radius => IsCircle ? Width : Math.Sqrt((Width / 2 * (Width / 2)) + (Height / 2 * (Height / 2)));

    public bool Contains(GeoPoint point)
    {
        if (Polygon is not null)
        {
            return Polygon.Contains(point);
        }

        return IsCircle
            ? Center.IsWithin(Width, point)
            : point.LatitudeDistanceTo(Center) <= Height / 2 && point.IsWithin(Width / 2, Center with { Latitude = point.Latitude });
    }

    /// <summary>The meters from the center to a place in the area.</summary>
    public double DistanceTo(GeoPoint point)
    {
        var distance = Center.DistanceTo(point);

        // The formula gives no number for some points that lie opposite each other on the globe.
        return Polygon is null ? distance : double.MinNumber(distance, GeoPoint.DistanceMax);
    }

    /// <summary>Cells that cover the area together: the one of the center, and those of its eight neighbors that are needed.</summary>
    /// <remarks>Their order is that of Redis, as it is the order of results that nobody asked to sort.</remarks>
    public List<GeoCell> FindCells()
    {
        var (west, south, east, north) = Polygon?.Bounds ?? FindBounds();
        var cell = GeoCell.Of(Center, EstimateSteps());
        if (cell.Steps > 1 && (cell.Move(1, 0).North < north || cell.Move(-1, 0).South > south
            || cell.Move(0, 1).East < east || cell.Move(0, -1).West > west))
        {
            cell = GeoCell.Of(Center, cell.Steps - 1);
        }

        while (Polygon is not null && !CoversWithNeighbors(cell = cell.Move(0, 0), Polygon))
        {
            cell = GeoCell.Of(Center, cell.Steps - 1);
        }

        var cells = new List<GeoCell> { cell };
        foreach (var (rows, columns) in (ReadOnlySpan<(int, int)>)[(1, 0), (-1, 0), (0, 1), (0, -1), (1, 1), (1, -1), (-1, 1), (-1, -1)])
        {
            var isUseless = cell.Steps >= 2 && ((rows < 0 && cell.South < south) || (rows > 0 && cell.North > north)
                || (columns < 0 && cell.West < west) || (columns > 0 && cell.East > east));

            // On a coarse map, two neighbors can be the same cell.
            var next = cell.Move(rows, columns);
            if (!isUseless && !cells.Contains(next))
            {
                cells.Add(next);
            }
        }

        return cells;
    }

    /// <summary>The center of a wide polygon may be far from its middle on the map, or beyond the map's edge.</summary>
    private static bool CoversWithNeighbors(GeoCell cell, GeoPolygon polygon)
    {
        var (west, south, east, north) = polygon.Bounds;
        var (width, height) = (cell.East - cell.West, cell.North - cell.South);
        return cell.Steps == 1 || (cell.West - width <= west && cell.East + width >= east && cell.South - height <= south && cell.North + height >= north);
    }

    private (double West, double South, double East, double North) FindBounds()
    {
        var latitudes = GeoPoint.DegreesOf(IsCircle ? Width : Height / 2);

        // The side that is nearer to a pole spans more degrees.
        var side = Center.Latitude < 0 ? Center.Latitude - latitudes : Center.Latitude + latitudes;
        var longitudes = GeoPoint.DegreesOf(IsCircle ? Width : Width / 2) / GeoPoint.Cosine(side);
        return (Center.Longitude - longitudes, Center.Latitude - latitudes, Center.Longitude + longitudes, Center.Latitude + latitudes);
    }

    /// <summary>The finest map in which a cell and its neighbors cover the area, or nearly.</summary>
    private int EstimateSteps()
    {
        if (Radius == 0)
        {
            return GeoCell.StepsMax;
        }

        var steps = -1;
        for (var radius = Radius; radius < MapRadius; radius *= 2)
        {
            steps++;
        }

        var latitude = Math.Abs(Center.Latitude);
        steps -= latitude > 80 ? 2 : latitude > 66 ? 1 : 0;
        return Math.Clamp(steps, 1, GeoCell.StepsMax);
    }
}
