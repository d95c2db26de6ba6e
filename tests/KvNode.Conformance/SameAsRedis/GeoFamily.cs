using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Places on earth in sorted sets.</summary>
internal static class GeoFamily
{
    private const string Sicily = "GEOADD s 13.361389 38.115556 Palermo 15.087269 37.502669 Catania; GEOADD s 12.758489 38.788135 edge1 17.241510 38.788135 edge2";

    public static Family Family { get; } = new(
        "places",
        [
            "GEOADD s 13.361389 38.115556 Palermo 15.087269 37.502669 Catania; GEOADD s NX 1 1 Palermo; GEOADD s XX CH 13 38 Palermo 1 1 x; ZRANGE s 0 -1 WITHSCORES; GEOADD s CH 13 38 Palermo 14 38 y; ZCARD s; TYPE s",
            "GEOADD s; GEOADD s 1 2; GEOADD s 1 2 a 3; GEOADD s x 2 a; GEOADD s 181 0 a; GEOADD s 0 86 a; GEOADD s -180 -85.05112878 a 180 85.05112878 b; ZRANGE s 0 -1 WITHSCORES; GEOADD s NX XX 1 1 a; GEOADD s NX CH 1 1; GEOADD s INCR 1 1 a; SET t 1; GEOADD t 1 1 a; GEOPOS s a b",
            Sicily + "; GEODIST s Palermo Catania; GEODIST s Palermo Catania km; GEODIST s Palermo Catania MI; GEODIST s Palermo Catania ft; GEODIST s Palermo Catania x; GEODIST s Palermo x; GEODIST x a b; GEODIST s Palermo Palermo; GEODIST s a; GEODIST s a b m m; SET t 1; GEODIST t a b",
            Sicily + "; GEOPOS s Palermo x Catania; GEOPOS s; GEOPOS x a; GEOPOS x; GEOHASH s Palermo x Catania; GEOHASH s; GEOHASH x a; SET t 1; GEOPOS t a; GEOHASH t; ZADD z 1 a 4503599627370495 b; GEOPOS z a b; GEOHASH z a b",
            Sicily + "; GEORADIUS s 15 37 200 km; GEORADIUS s 15 37 200 km WITHDIST WITHCOORD WITHHASH; GEORADIUS s 15 37 200 km ASC; GEORADIUS s 15 37 200 km DESC COUNT 1; GEORADIUS s 15 37 200 km COUNT 1 ANY; GEORADIUS s 15 37 200 km WITHDIST DESC; GEORADIUS_RO s 15 37 100 mi WITHDIST ASC; GEORADIUS x 15 37 200 km; GEORADIUS s 15 37 1 m",
            Sicily + "; GEORADIUS s 15 37 200 km STORE t; ZRANGE t 0 -1 WITHSCORES; GEORADIUS s 15 37 200 km COUNT 1 STOREDIST t; ZCARD t; GEORADIUS x 15 37 200 km STORE t; EXISTS t; GEORADIUS s 15 37 1 m STORE t; GEORADIUS s 15 37 200 km STORE t WITHDIST; GEORADIUS_RO s 15 37 200 km STORE t; GEORADIUSBYMEMBER s Palermo 200 km STORE s; ZRANGE s 0 -1",
            Sicily + "; GEORADIUSBYMEMBER s Palermo 200 km; GEORADIUSBYMEMBER s x 200 km; GEORADIUSBYMEMBER x a 200 km; GEORADIUSBYMEMBER x a 200 q; GEORADIUSBYMEMBER s Palermo -1 km; GEORADIUSBYMEMBER s Palermo x km; GEORADIUSBYMEMBER s Palermo 1 q; GEORADIUSBYMEMBER_RO s Palermo 200 km WITHDIST ASC; GEORADIUSBYMEMBER x a 1 km STORE t; GEORADIUSBYMEMBER s Palermo 0 km",
            "GEORADIUS s 181 0 1 m; GEORADIUS s x 0 1 m; GEORADIUS s 1 1 x m; GEORADIUS s 1 1 1 x; GEORADIUS s 1 1 1 m FOO; GEORADIUS s 1 1 1 m COUNT; GEORADIUS s 1 1 1 m COUNT 0; GEORADIUS s 1 1 1 m COUNT x; GEORADIUS s 1 1 1 m ANY; GEORADIUS s 1 1 1; SET t 1; GEORADIUS t x 0 1 m; GEOSEARCH t FROMMEMBER a BYRADIUS 1 m",
            Sicily + "; GEOSEARCH s FROMLONLAT 15 37 BYRADIUS 200 km ASC; GEOSEARCH s FROMLONLAT 15 37 BYBOX 400 400 km ASC WITHCOORD WITHDIST; GEOSEARCH s FROMMEMBER Catania BYBOX 400 200 km WITHHASH; GEOSEARCH s FROMMEMBER x BYRADIUS 1 km; GEOSEARCH x FROMMEMBER x BYRADIUS 1 km; GEOSEARCH s FROMLONLAT 15 37 BYBOX 400 400 km DESC COUNT 3; GEOSEARCH s FROMLONLAT 15 37 BYBOX 400 400 km COUNT 2 ANY",
            Sicily + "; GEOSEARCH s BYRADIUS 1 km ASC ASC ASC; GEOSEARCH s FROMLONLAT 1 1 ASC ASC ASC; GEOSEARCH s FROMLONLAT 1 1 FROMMEMBER a BYRADIUS 1 km; GEOSEARCH s FROMLONLAT 1 1 BYRADIUS 1 km BYBOX 1 1 km; GEOSEARCH s FROMLONLAT 1 1 BYBOX x 1 km; GEOSEARCH s FROMLONLAT 1 1 BYBOX 1 x km; GEOSEARCH s FROMLONLAT 1 1 BYBOX 1 -1 km; GEOSEARCH s FROMLONLAT 1 1 BYBOX 1 1 q; GEOSEARCH s FROMLONLAT 1 1 BYRADIUS 1 km STOREDIST",
            Sicily + "; GEOSEARCHSTORE t s FROMLONLAT 15 37 BYBOX 400 400 km ASC COUNT 3; ZRANGE t 0 -1 WITHSCORES; GEOSEARCHSTORE t s FROMLONLAT 15 37 BYRADIUS 1 km; EXISTS t; GEOSEARCHSTORE t s FROMLONLAT 15 37 BYRADIUS 200 km WITHDIST; GEOSEARCHSTORE t x FROMLONLAT 15 37 BYRADIUS 200 km; GEOSEARCHSTORE t s FROMLONLAT 15 37 BYRADIUS 200 km STOREDIST; ZCARD t; GEOSEARCHSTORE t s BYRADIUS 1 km ASC ASC ASC ASC",
        ],
        [
            "GEOADD {key} {longitude} {latitude} {text}", "GEOADD {key} {longitude} {latitude} {text} {longitude} {latitude} {text} {longitude} {latitude} {field}",
            "GEODIST {key} {field} {field} km", "GEOPOS {key} {field} {field}", "GEOHASH {key} {field}", "GEORADIUS {key} {longitude} {latitude} {distance} km WITHDIST",
            "GEORADIUSBYMEMBER {key} {field} {distance} km ASC", "GEOSEARCH {key} FROMLONLAT {longitude} {latitude} BYRADIUS {distance} km WITHCOORD WITHHASH",
            "GEOSEARCH {key} FROMLONLAT {longitude} {latitude} BYBOX {distance} {distance} km DESC", "GEOSEARCH {key} FROMMEMBER {field} BYBOX {distance} {distance} km COUNT 3",
            "GEOSEARCHSTORE {key} {key} FROMLONLAT {longitude} {latitude} BYRADIUS {distance} km COUNT 5", "ZRANGE {key} 0 -1 WITHSCORES", "ZREM {key} {field}",
        ])
    { Oracles = [Oracle.Redis8] };
}
