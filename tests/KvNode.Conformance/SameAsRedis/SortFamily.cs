namespace KvNode.Conformance.SameAsRedis;

internal static class SortFamily
{
    public static Family Family { get; } = new(
        "sorting",
        [
            "RPUSH l 3 1 2 10 -5; SORT l; SORT l DESC; SORT l ALPHA; SORT l ALPHA DESC; SORT l LIMIT 1 2; SORT l LIMIT 0 0; SORT l LIMIT -3 2; SORT l LIMIT 9 2; SORT l LIMIT 1 -1; SORT_RO l; SORT_RO l DESC LIMIT 0 2; SORT n; SORT_RO n; TYPE l",
            "RPUSH l a b; SORT l; SORT_RO l; RPUSH f 1.5 1e1 -0.5; SORT f; RPUSH e '' 1 -1; SORT e; SORT l BY w_*; SORT l LIMIT 1; SORT l LIMIT x 1; SORT l BY; SORT l GET; SORT l NO; SORT l ASC DESC ALPHA; SORT; SORT_RO l STORE x; SORT l ALPHA STORE",
            "RPUSH l 1 2 3; MSET w_1 30 w_2 20 w_3 10 d_1 a d_2 b; SORT l BY w_*; SORT l BY w_* DESC; SORT l BY w_* GET d_*; SORT l BY w_* GET # GET d_* GET none; SORT l BY nosort; SORT l BY nosort DESC; SORT l BY nosort LIMIT 1 1; SORT l BY nosort DESC LIMIT 0 2 GET d_*",
            "RPUSH l 1 2 3; HSET h_1 w 5 n one; HSET h_2 w 4 n two; SET h_3 x; SORT l BY h_*->w; SORT l BY h_*->w GET h_*->n; SORT l GET h_*->; SORT l GET *->n; SORT l GET h_*->none; SORT l ALPHA BY h_*->n",
            "RPUSH l 3 1 2; SORT l STORE m; LRANGE m 0 -1; SORT l GET x_* GET # STORE m; LRANGE m 0 -1; SORT l DESC STORE l; LRANGE l 0 -1; SET m x; EXPIRE m 9; SORT l LIMIT 0 1 STORE m; LRANGE m 0 -1; TTL m; SORT n STORE m; EXISTS m; SORT l STORE",
            "ZADD z 3 10 2 a 2 b 1 7; SORT z; SORT z ALPHA; SORT z ALPHA DESC; SORT z BY nosort; SORT z BY nosort DESC; SORT_RO z BY nosort LIMIT 1 2; SORT z BY nosort DESC LIMIT 0 1; SORT z BY nosort GET # GET w_*; SORT z BY nosort STORE l; LRANGE l 0 -1; MULTI; ZADD z 0 new; SORT z BY nosort; EXEC; EVAL return\x20redis.call('sort',KEYS[1],'by','nosort') 1 z",
            "ZADD z 30 1 10 2 20 3; SORT z; SORT z DESC LIMIT 0 2; MSET w_1 5 w_2 6 w_3 4; SORT z BY w_*; SORT z BY w_* DESC; SORT z BY w_* STORE z; TYPE z; SADD s 3 1 2; SORT s DESC",
            "ZADD z 3 1 1 2 2 3 2 10; SORT z; SORT z DESC; SORT z ALPHA; SORT z BY nosort; SORT z BY nosort DESC; SORT z BY nosort DESC LIMIT 1 2; SORT_RO z BY nosort GET # GET x; SORT z BY nosort STORE l; LRANGE l 0 -1; ZADD z 0 a; SORT z; SORT z BY nosort",
            "RPUSH n 0 -0 1.0 1 -inf +0 01 inf -1 0.0; SORT n; SORT n DESC; RPUSH t 12345678b 12345678 '' 12345678a 1234567 9 12345678ab; SORT t ALPHA; SORT t ALPHA DESC; MSET w_9 '' w_12345678 12345678y w_1234567 12345678x; SORT t ALPHA BY w_* LIMIT 4 3",
            "SADD s 3 1 2; SORT s; SORT s DESC; SORT s BY nosort DESC LIMIT 0 2; SORT s BY nosort DESC STORE l; LRANGE l 0 -1; SORT s BY nosort STORE l; LRANGE l 0 -1",
            "SET s 1; SORT s; SORT_RO s; SORT s STORE l; HSET h a 1; SORT h; MULTI; RPUSH l 2 1; SORT l; SORT_RO l; SORT l STORE m; EXEC",
        ],
        [
            "RPUSH {key} {int} {int} {int}", "RPUSH {key} {int}", "SORT {key}", "SORT {key} DESC", "SORT {key} ALPHA LIMIT {count} {count}", "SORT {key} LIMIT {int} {int}",
            "SORT {key} STORE {key}", "SORT {key} DESC LIMIT {count} {count} STORE {key}", "SORT_RO {key} GET # GET k*", "SORT {key} BY nosort LIMIT {count} {count}",
            "SORT {key} BY nosort DESC LIMIT {count} {count}", "LPOP {key}", "ZADD {key} {score} {int} {score} {int}", "SET {key} {int}", "DEL {key}",
        ]);
}
