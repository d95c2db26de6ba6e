namespace KvNode.Transfer.Mirrors;

/// <summary>Scripts for a plain Redis. Each answers one string: a RESP array, because Webdis loses numbers and nulls in arrays.</summary>
/// <remarks>The run_id of the Redis stands before each answer. A state is what <see cref="RedisStates"/> says.</remarks>
internal static class RedisScripts
{
    /// <summary>Arguments: so many bytes at most, and a key and its known state again and again. Answers the number of keys that it has looked at,
    /// and for each that differs the key, its state and its value.</summary>
    public const string Look = Functions + """
        local out, size, i = {''}, 0, 2
        while i < #ARGV and size < tonumber(ARGV[1]) do
          local value = redis.call('DUMP', ARGV[i])
          local state = stateOf(ARGV[i], value)
          if not isSame(state, ARGV[i + 1]) then
            add(out, ARGV[i], state, value or '')
            size = size + #(value or '')
          end
          i = i + 2
        end
        out[1] = tostring((i - 2) / 2)
        return answer(out)
        """;

    /// <summary>Arguments: a key, its known state, its new value and its time of expiry again and again. Answers for each key its new state, or
    /// "?" if it was changed meanwhile, or "!" if Redis does not take the value. An error that can pass, such as OOM, fails the script.</summary>
    public const string Store = Functions + """
        local out = {}
        for i = 1, #ARGV, 4 do
          local key, value = ARGV[i], ARGV[i + 2]
          if not isSame(stateOf(key, redis.call('DUMP', key)), ARGV[i + 1]) then
            add(out, '?')
          else
            local done = true
            if value == '' then
              redis.call('DEL', key)
            else
              local reply = redis.pcall('RESTORE', key, ARGV[i + 3], value, 'REPLACE', 'ABSTTL')
              done = not (type(reply) == 'table' and reply.err)
              if not done and (reply.err:sub(1, 4) ~= 'ERR ' or reply.err:find('The user executing')) then return reply end
            end
            add(out, done and stateOf(key, redis.call('DUMP', key)) or '!')
          end
        end
        return answer(out)
        """;

    /// <summary>Arguments: a cursor of SCAN, a pattern and a count. Answers the next cursor, and the keys.</summary>
    public const string Scan = Functions + """
        local page = redis.call('SCAN', ARGV[1], 'MATCH', ARGV[2], 'COUNT', ARGV[3])
        return answer({page[1], unpack(page[2])})
        """;

    /// <summary>As <see cref="Scan"/>, and answers only the number of keys after the cursor.</summary>
    public const string FindAny = Functions + """
        local page = redis.call('SCAN', ARGV[1], 'MATCH', ARGV[2], 'COUNT', ARGV[3])
        return answer({page[1], tostring(#page[2])})
        """;

    /// <summary>Answers 1 or 0: see <see cref="SiteFacts.Evicts"/>.</summary>
    public const string Evicts = Functions + """
        local info = redis.call('INFO', 'memory')
        return answer({info:find('\nmaxmemory:[1-9]') and not info:find('maxmemory_policy:noeviction') and '1' or '0'})
        """;

    // A Redis before version 7 has no PEXPIRETIME.
    private const string Functions = """
        if redis.replicate_commands then redis.replicate_commands() end
        local function expiryOf(key)
          local time = redis.pcall('PEXPIRETIME', key)
          if type(time) == 'table' then
            local left, now = redis.call('PTTL', key), redis.call('TIME')
            time = left < 0 and 0 or now[1] * 1000 + math.floor(now[2] / 1000) + left
          end
          return string.format('%.0f', math.max(time, 0))
        end
        local function stateOf(key, value)
          return value and redis.sha1hex(value) .. ' ' .. expiryOf(key) or ''
        end
        local function isSame(one, other)
          return one == other or (#one > 41 and #other > 41 and one:sub(1, 41) == other:sub(1, 41) and math.abs(one:sub(42) - other:sub(42)) < 10)
        end
        local function add(out, ...)
          for i = 1, select('#', ...) do out[#out + 1] = (select(i, ...)) end
        end
        local function answer(out)
          table.insert(out, 1, redis.call('INFO', 'server'):match('run_id:(%x+)'))
          local text = {'*' .. #out .. '\r\n'}
          for i = 1, #out do text[#text + 1] = '$' .. #out[i] .. '\r\n' .. out[i] .. '\r\n' end
          return table.concat(text)
        end

        """;

    /// <summary>The pattern of SCAN for the prefix as it is, and anything after it.</summary>
    public static byte[] PatternOf(byte[] prefix) =>
        [.. prefix.SelectMany(static letter => "*?[]^\\"u8.Contains(letter) ? (byte[])[(byte)'\\', letter] : [letter]), (byte)'*'];
}
