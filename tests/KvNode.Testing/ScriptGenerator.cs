using System.Text;

namespace KvNode.Testing;

/// <summary>Random scripts of one line that call most of Lua's libraries. A seed gives the same scripts for ever.</summary>
/// <remarks>Each script returns one string: the values of its expression, or the error's text.</remarks>
/// <param name="isWatched">The same scripts, but each number and table that they calculate passes a global function <c>watch</c>.</param>
public sealed class ScriptGenerator(ulong seed, bool isWatched = false)
{
    private const int DepthMax = 4;

    /// <summary>Shows any value the same way everywhere. Zeros and "not a number" lose their signs.</summary>
    private const string Show =
        "local function show(v, d) if type(v) == 'number' then if v ~= v then return 'nan' elseif v == 0 then return '0' end return tostring(v) " +
        "elseif type(v) == 'string' then return string.format('%q', v) " +
        "elseif type(v) == 'table' then if d > 3 then return '{}' end local t = {} for i = 1, #v do t[i] = show(v[i], d + 1) end " +
        "return '{' .. table.concat(t, ',') .. '}' elseif type(v) == 'function' then return 'function' end return tostring(v) end ";

    private static readonly string[] Numbers =
        ["1", "2", "3", "7", "10", "0.5", "1.5", "-1", "-2.25", "100", "1e3", "255", "0x1f", "1e15", "2^31", "1/3", "123456789012"];

    private static readonly string[] Strings =
        ["''", "'a'", "'abc'", "'Hello World'", "'10'", "'0x10'", "' 5 '", "'a,b,,c'", "'key=val; k2=v2'", "'x\\0y'", "'\\200\\255'", "'1e2'", "'aaa'", "'%d+'"];

    private static readonly string[] Patterns =
        ["'%a+'", "'a'", "'(%w+)=(%w+)'", "'^%s*(.-)%s*$'", "'[abc]+'", "'.'", "''", "'%d+'", "'[^,]*'", "'l+'", "'()%w'", "'%u%l*'", "'a-b'", "'.-,'", "'%f[%w]%w+'", "'(a)%1'", "'%b=;'", "'[%w_]*$'"];

    private static readonly string[] Formats =
        ["'%d'", "'%5.2f'", "'%g'", "'%x'", "'%-8s|'", "'%q'", "'%05d'", "'%+.3e'", "'%s'", "'%10.4s'", "'%i%%'", "'%c'", "'%.14g'", "'%o'", "'%.0f'", "'%#x'"];

    private static readonly string[] Operators = ["+", "-", "*", "/", "%", "^"];

    private static readonly string[] Comparisons = ["==", "~=", "<", "<=", ">", ">="];

    private ulong _state = (seed * 2685821657736338717) | 1;

    /// <summary>The next script.</summary>
    public string Next()
    {
        var expression = new StringBuilder();
        Any(expression, 0);
        return $"{Show}local r = {{pcall(function() return {expression} end)}} for i = 1, #r do r[i] = show(r[i], 0) end return table.concat(r, ' ')";
    }

    private int Random(int limit)
    {
        _state ^= _state >> 12;
        _state ^= _state << 25;
        _state ^= _state >> 27;
        return (int)((_state * 2685821657736338717) >> 33) % limit;
    }

    private string Pick(string[] list) => list[Random(list.Length)];

    private string Watched(string template) => isWatched ? $"watch({template})" : template;

    private void Any(StringBuilder to, int depth)
    {
        switch (Random(10))
        {
            case < 4:
                Number(to, depth);
                break;
            case < 8:
                Text(to, depth);
                break;
            case 8:
                Truth(to, depth);
                break;
            default:
                Table(to, depth);
                break;
        }
    }

    /// <summary>Fills the places of a template: N a number, S a string, T a table, B a truth, A anything.</summary>
    private void Fill(StringBuilder to, string template, int depth)
    {
        foreach (var c in template)
        {
            switch (c)
            {
                case 'N':
                    Number(to, depth + 1);
                    break;
                case 'S':
                    Text(to, depth + 1);
                    break;
                case 'T':
                    Table(to, depth + 1);
                    break;
                case 'B':
                    Truth(to, depth + 1);
                    break;
                case 'A':
                    Any(to, depth + 1);
                    break;
                case 'P':
                    _ = to.Append(Pick(Patterns));
                    break;
                case 'F':
                    _ = to.Append(Pick(Formats));
                    break;
                case 'O':
                    _ = to.Append(Pick(Operators));
                    break;
                case 'C':
                    _ = to.Append(Pick(Comparisons));
                    break;
                default:
                    _ = to.Append(c);
                    break;
            }
        }
    }

    private void Number(StringBuilder to, int depth)
    {
        string[] templates =
        [
            "(N O N)", "(N O N)", "(- N)", "#S", "#T", "tonumber(S)", "math.floor(N)", "math.ceil(N)", "math.abs(N)", "math.max(N, N)",
            "math.min(N, N, N)", "math.fmod(N, N)", "math.sqrt(N)", "math.sin(N)", "math.exp(N)", "math.log(1 + N * N)", "math.atan2(N, N)",
            "math.tan(N)", "math.cos(N)", "math.pow(N, N)", "math.asin(math.sin(N))", "select('#', A, A)", "(S):byte(N)",
            "(S):len()", "string.find(S, P)", "(S + N)", "select(2, math.modf(N))", "math.frexp(N)", "tonumber(S, 16)", "(B and N or N)",
            "table.getn(T)", "math.ldexp(N, 3)", "#(T)",
        ];
        var isPlain = depth > DepthMax || Random(3) == 0;
        Fill(to, isPlain ? Pick(Numbers) : Watched(Pick(templates)), depth);
    }

    private void Text(StringBuilder to, int depth)
    {
        string[] templates =
        [
            "(S .. S)", "(N .. S)", "tostring(B)", "(S):sub(N, N)", "(S):sub(N)", "(S):upper()", "(S):lower()", "(S):reverse()", "(S):rep(#(S) % 5)",
            "string.format(F, N)", "string.format(F, S)", "string.format(F, A)", "(S):gsub(P, S)", "(S):gsub(P, '<%0>')", "(S):gsub(P, '%1', N)",
            "(S):match(P)", "(S):match(P, N)", "table.concat(T, S)", "table.concat(T)", "type(A)", "string.char(N % 256, 65)",
            "(S):gsub(P, string.upper)", "(S):gsub(P, {a = 'x', abc = 1})", "(B and S or S)", "tostring(N)", "(S):find(P, N)",
        ];
        _ = depth > DepthMax || Random(3) == 0 ? to.Append(Pick(Strings)) : FillText(to, Pick(templates), depth);
    }

    private StringBuilder FillText(StringBuilder to, string template, int depth)
    {
        Fill(to, template, depth);
        return to;
    }

    private void Truth(StringBuilder to, int depth)
    {
        string[] templates = ["(N C N)", "(S C S)", "(A == A)", "not A", "(B and B)", "(B or B)", "rawequal(A, A)", "(A ~= A)", "(A C A)"];
        Fill(to, depth > DepthMax ? "(1 < 2)" : Pick(templates), depth);
    }

    private void Table(StringBuilder to, int depth)
    {
        string[] templates =
        [
            "{A, A, A}", "{N, N, N, N}", "{S, S}", "{A, x = A, [2] = A}", "{unpack(T)}", "{(S):byte(1, -1)}", "{string.find(S, P)}",
            "(function(t) table.sort(t) return t end)({N, N, N, N, N})", "(function(t) table.sort(t) return t end)({S, S, S})",
            "(function(t) t[#t + 1] = A t[N] = A return t end)(T)", "(function(t) table.insert(t, (A)) table.remove(t, 1) return t end)(T)",
            "(function(t) for w in (S):gmatch(P) do t[#t + 1] = w end return t end)({})", "{select(2, A, A, A)}", "{pcall(error, (A))}",
            "(function(t) for i = 1, math.min(9, N) do t[i] = i O N end return t end)({})", "{math.modf(N)}", "{(S):gsub(P, S)}",
        ];
        Fill(to, depth > DepthMax ? "{1, 2, 3}" : Watched(Pick(templates)), depth);
    }
}
