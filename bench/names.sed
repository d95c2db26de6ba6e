# Gives the rows of the scripts the names that they have in the manual, and drops those that only developers need. For sed -E.
/^[|]/!b

s/kvnode/KvNode/g
s/kvrocks/Kvrocks/g
s/garnet/Garnet/g
s/valkey/Valkey/g
s/lucene/Lucene.Net/g
s/\bredis/Redis/g
s/[|] cluster [|]/| three nodes |/

s/ZRANGE large/ZRANGE of one page in a large set/
s/(ZADD|ZREVRANK) large/\1 in a large set/
s/MGET 10 -P/MGET of ten keys -P/
s/PUBLISH to 100 -P/PUBLISH to 100 subscribers -P/
s/,? -c 1\b/, one connection/g
s/,? -c ([0-9]+)/, \1 connections/g
s/ -P 16/, pipelined/g
s/ -P 1\b//g
s/([0-9])000000 (keys|vectors)/\1 million \2/
s/([0-9])000 (keys|vectors|texts)/\1,000 \2/

/^[|] (a follower does not hear|the leader does not hear|MB.s after SETs|round trips: ten pipelined)/d
