# Gives the rows of the scripts the names that they have in the manual, and drops those that only developers need. For sed -E.
/^[|]/!b

s/kvnode/KvNode/g
s/kvrocks/Kvrocks/g
s/valkey/Valkey/g
s/lucene/Lucene.Net/g
s/redis/Redis/g
s/[|] cluster [|]/| three nodes |/

s/MGET 10/MGET of 10 keys/
s/ZRANGE large/ZRANGE of one page in a large set/
s/ZRANGE random/ZRANGE of any page in a large set/
s/(ZADD|ZREVRANK) large/\1 in a large set/
s/PUBLISH to 100 -P/PUBLISH to 100 subscribers -P/
s/,? -c 1\b/, one connection/g
s/,? -c ([0-9]+)/, \1 connections/g
s/(one|[0-9]) loop/\1 I\/O thread/g
s/ -P 16/, pipelined/g
s/ -P 1\b//g
s/([0-9])000000 (keys|vectors|documents|texts)/\1 million \2/

/the share of the busiest/d
/^[|] [GS]ET of 3 KB|one owner's 10|for a tag in pipelines|nearest of 100000 vectors/d
/^[|] (HSET of 768 floats|HSET of 100 distinct words, without)/d
/that tag and a wide range|HINCRBY of an indexed number|from a start to the first result/d
/^[|] (HNSW, L2|FLAT, 100,000 vectors(, VECTOR_RANGE| of random))/d
/^[|] (GETRANGE in the middle|JSON.GET of the first member)/d
/^[|] (a follower does not hear|the leader does not hear|MB.s after SETs|round trips: ten pipelined)/d
