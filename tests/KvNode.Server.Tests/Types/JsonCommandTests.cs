using System.Text;
using KvNode.Commands;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The exact replies of JSON. A case is commands and their replies, with blanks for line ends and <c>`</c> for the double quote.</summary>
public sealed class JsonCommandTests
{
    private const string Document = "{`a`:[1,2,3],`n`:1,`s`:`é\\n`,`t`:true,`o`:{`a`:[],`n`:2.5}}";

    [Theory]
    [InlineData("GET k $..n; GET k ..n; GET k NOESCAPE o.n; GET k $.x; GET none", "$7 [1,2.5] $1 1 $3 2.5 $2 [] $-1")]
    [InlineData("GET k n .t n; GET k n $.x", "$17 {`n`:1,`.t`:true} $18 {`n`:[1],`$.x`:[]}")]
    [InlineData("GET k INDENT > NEWLINE / SPACE _ $.o", "$31 [/>{/>>`a`:_[],/>>`n`:_2.5/>}/]")]
    [InlineData("GET k $.a.[-1,0]; GET k ['a'][1]; GET k $.a[?(@>$.n&&!(@==3.0))]", "$5 [3,1] $1 2 $3 [2]")]
    [InlineData("MGET k none text $.n; MGET k .x", "*3 $3 [1] $-1 $-1 *1 $-1")]
    [InlineData("SET j . 1 XX; SET j . 2 NX; SET j $ 3 NX; GET j; GET j $", "$-1 +OK $-1 $1 2 $3 [2]")]
    [InlineData("SET k $..a 0; SET k o.b 1 NX; SET k o.c 1 XX; SET k $.x.y 1; GET k o", "+OK +OK $-1 $-1 $21 {`a`:0,`n`:2.5,`b`:1}")]
    [InlineData("SET j $ {`a`:1,`b`:2,`\\u0061`:3}; GET j", "+OK $13 {`a`:3,`b`:2}")]
    [InlineData("SET j $ [1e2,-0,0.10,1E30,18446744073709551615]; GET j", "+OK $43 [100.0,-0.0,0.1,1e+30,18446744073709551615]")]
    [InlineData("SET j $ `\\/\\u000A\\u001F\\ud83d\\ude00`; GET j", "+OK $15 `/\\n\\u001f😀`")]
    [InlineData("MSET k n 5; MSET k n 6 k $.no.parent 1; GET k n", "+OK $-1 $1 6")]
    [InlineData("MERGE k n null; GET k n; GET none $[; SET k $.a+b% 1", "+OK $4 null $-1 +OK")]
    [InlineData("GET k $[?(@[*]==2)]; GET k $.a[?$..n>@]; GET k $.a[?@!=$..n]", "$9 [[1,2,3]] $5 [1,2] $5 [2,3]")]
    [InlineData("DEBUG MEMORY k; DEBUG memory k $..a; DEBUG MEMORY none; DEBUG MEMORY none $", ":60 *2 :7 :2 :0 *0")]
    [InlineData("CLEAR k; DEL k $.*; GET k; DEL k", ":1 :0 $2 {} :1")]
    [InlineData("MSET j $ {} k n 5 j a 1; MGET j k $['a','n']", "+OK *2 $3 [1] $11 [[1,2,3],5]")]
    [InlineData("MERGE k o {`a`:null,`n`:{`x`:null},`b`:[null]}; GET k o", "+OK $19 {`n`:{},`b`:[null]}")]
    [InlineData("DEL k $.a[2,0,2]; GET k a; FORGET k $..*; GET k; DEL k", ":2 $3 [2] :5 $-1 :0")]
    [InlineData("CLEAR k $..*; CLEAR k $.*; GET k $['a','n','o']", ":3 :0 $9 [[],0,{}]")]
    [InlineData("NUMINCRBY k $['n','s'] 2; NUMMULTBY k ..n 2; GET k $..n", "$8 [3,null] $3 5.0 $7 [6,5.0]")]
    [InlineData("TOGGLE k $['t','n']; TOGGLE k t", "*2 :0 $-1 $4 true")]
    [InlineData("STRAPPEND k $.s `\\``; STRLEN k s; STRLEN none; SET j $ ``; STRAPPEND j `a`", "*1 :4 :4 $-1 +OK :1")]
    [InlineData("TYPE k; TYPE k $..n; TYPE k x; TYPE none $", "$6 object *2 $7 integer $6 number $-1 $-1")]
    [InlineData("OBJKEYS k $['o','a']; OBJLEN k; OBJLEN k x; ARRLEN k $..a", "*2 *2 $1 a $1 n $-1 :5 $-1 *2 :3 :0")]
    [InlineData("ARRAPPEND k $..a 4 []; ARRINSERT k a -1 0; ARRINSERT k $..a 0 9; GET k $..a", "*2 :5 :2 :6 *2 :7 :3 $27 [[9,1,2,3,4,0,[]],[9,4,[]]]")]
    [InlineData("ARRINDEX k $..a 2; ARRINDEX k a 2.0; ARRINDEX k a 1 1; ARRINDEX k a 3 0 -1", "*2 :1 :-1 :-1 :-1 :-1")]
    [InlineData("ARRPOP k $..a; ARRPOP k a -9; ARRPOP k a 9; ARRPOP k a", "*2 $1 3 $-1 $1 1 $1 2 $-1")]
    [InlineData("ARRTRIM k $..a 1 -2; GET k a; ARRTRIM k a 1 9; GET k a", "*2 :1 :0 $3 [2] :0 $2 []")]
    public void CommandsAnswer(string commands, string replies)
    {
        using var runner = Filled(protocol: 2);
        Assert.Equal(replies, Run(runner, commands));
    }

    [Theory]
    [InlineData("NUMINCRBY k $..n 1; NUMMULTBY k n 2; NUMINCRBY k s 1", "*2 :2 ,3.5 *1 :4 *1 _")]
    [InlineData("TYPE k; TYPE k $.t; TYPE none; GET k $.n; GET none", "*1 $6 object *1 *1 $7 boolean *1 _ $3 [1] _")]
    [InlineData("NUMINCRBY k n 9223372036854775808", "*1 ,9223372036854775809")]
    public void SomeRepliesDifferInResp3(string commands, string replies)
    {
        using var runner = Filled(protocol: 3);
        Assert.Equal(replies, Run(runner, commands));
    }

    [Theory]
    [InlineData("SET none $.a 1", "ERR new objects must be created at the root")]
    [InlineData("SET k $..x 1", "ERR wrong static path")]
    [InlineData("SET k $.a[3] 1", "ERR array index out of range")]
    [InlineData("SET k $ 1 NX XX", "ERR syntax error")]
    [InlineData("SET k $ [1,]", "ERR invalid JSON: expected a value at offset 3")]
    [InlineData("SET k $ 1e999", "ERR invalid JSON: expected a number that a double can hold at offset 5")]
    [InlineData("SET k $ `\\ud800`", "ERR invalid JSON: expected a valid escape at offset 7")]
    [InlineData("SET k $ 1 FPHA FP16", "ERR KvNode's JSON lacks the option FPHA")]
    [InlineData("MSET k n 7 text $ 1", "WRONGTYPE Operation against a key holding the wrong kind of value")]
    [InlineData("MSET k n 7 k", "ERR wrong number of arguments for 'json.mset' command")]
    [InlineData("GET k x", "ERR Path '$.x' does not exist")]
    [InlineData("DEBUG MEMORY k x", "ERR Path '$.x' does not exist")]
    [InlineData("DEL k $[?@.*==@.*]", "ERR invalid JSON path: expected a single value on one side of the comparison at offset 11")]
    [InlineData("GET k FORMAT EXPAND $", "ERR KvNode's JSON lacks the option FORMAT")]
    [InlineData("MGET k $.a[", "ERR invalid JSON path: expected a selector at offset 4")]
    [InlineData("DEL k $[?length(@)>1]", "ERR KvNode's JSON paths lack the function length()")]
    [InlineData("DEL k $[?(@=~'a')]", "ERR KvNode's JSON paths lack the operator =~")]
    [InlineData("ARRINSERT k $..a 1 0", "ERR index out of bounds")]
    [InlineData("ARRAPPEND k n 0", "ERR Path '$.n' does not exist or not an array")]
    [InlineData("ARRLEN none $", "ERR could not perform this operation on a key that doesn't exist")]
    [InlineData("STRLEN k n", "WRONGTYPE wrong type of path value - expected string but found integer")]
    [InlineData("STRAPPEND k s 1", "ERR the value is not a string")]
    [InlineData("NUMINCRBY k n 9223372036854775807", "ERR numeric overflow")]
    [InlineData("NUMMULTBY k $..n 1e308", "ERR result is not a number")]
    public void AnErrorChangesNothing(string command, string error)
    {
        using var runner = Filled(protocol: 2);
        Assert.Equal($"-{error}", Run(runner, command));
        Assert.EndsWith($" {Document}", Run(runner, "GET k"), StringComparison.Ordinal);
        Assert.Equal(":2\r\n", runner.Run("DBSIZE"));
    }

    [Theory]
    [InlineData(ClusterLevel.Third, "9223372036854775808", "NUMINCRBY", "1", "9223372036854776000.0")]
    [InlineData(ClusterLevel.Fourth, "9223372036854775808", "NUMINCRBY", "1", "9223372036854775809")]
    [InlineData(ClusterLevel.Fourth, "9223372036854775808", "NUMINCRBY", "-1", "9223372036854775807")]
    [InlineData(ClusterLevel.Fourth, "9223372036854775808", "NUMINCRBY", "0.5", "9223372036854776000.0")]
    [InlineData(ClusterLevel.Fourth, "1", "NUMINCRBY", "18446744073709551614", "18446744073709551615")]
    [InlineData(ClusterLevel.Fourth, "2", "NUMINCRBY", "18446744073709551614", null)]
    [InlineData(ClusterLevel.Fourth, "9223372036854775808", "NUMMULTBY", "-1", "-9223372036854775808")]
    [InlineData(ClusterLevel.Fourth, "9223372036854775809", "NUMMULTBY", "-1", null)]
    [InlineData(ClusterLevel.Fourth, "18446744073709551615", "NUMMULTBY", "18446744073709551615", null)]
    public void FromLevel4UnsignedIntegersAreExactOrAnError(byte level, string stored, string command, string operand, string? result)
    {
        using var node = new SearchNode();
        node.Log.Level = level;
        node.Run($"JSON.SET k $ {stored}");
        Assert.Equal(result ?? "-ERR numeric overflow", node.Ask($"JSON.{command} k . {operand}"));
        Assert.Equal(result ?? stored, node.Ask("JSON.GET k"));
    }

    [Fact]
    public void AReplicaRoundsAnUnsignedIntegerAsItsSourceHas()
    {
        using var node = new SearchNode();
        node.Log.Level = ClusterLevel.Fourth;
        node.Run("JSON.SET k $ 18446744073709551615");
        node.Log.Node.State.BeginReplay(static (_, _) => { });
        Assert.Equal("18446744073709552000.0", node.Ask("JSON.NUMINCRBY k . 1"));
    }

    [Fact]
    public void ClientsFindTheModuleAndItsCategory()
    {
        using var runner = new CommandRunner();
        Assert.Equal("""["name","ReJSON","ver",21000,"path","","args",[]]""", Wire.ToJson(runner.Run("MODULE LIST"))[0]!.ToJsonString());
        Assert.StartsWith("*25\r\n$8\r\njson.set\r\n", runner.Run("ACL CAT json"), StringComparison.Ordinal);
        Assert.Equal(runner.Run("ACL CAT json"), runner.Run("COMMAND LIST FILTERBY MODULE ReJSON"));
    }

    [Fact]
    public void AFeedCarriesTheTextOfADocumentThatIsNotLong()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", client.Ask("FEED", "CREATE", "feed", "p", "VALUES"));
        Assert.Equal("+OK\r\n", client.Ask("JSON.MSET", "p1", "$", "[ 1 ]", "p2", "$", $"\"{new string('a', 64 << 10)}\""));
        var entries = Wire.ToJson(client.Ask("XRANGE", "feed", "-", "+")).ToJsonString();
        Assert.Contains("""["op","put","key","p1","type","ReJSON-RL","value","[1]","left","1"]""", entries, StringComparison.Ordinal);
        Assert.Contains("""["op","put","key","p2","type","ReJSON-RL","left","0"]""", entries, StringComparison.Ordinal);
    }

    private static CommandRunner Filled(int protocol)
    {
        var runner = new CommandRunner(protocol: protocol);
        _ = runner.Run("SET text v");
        Assert.Equal("+OK", Run(runner, $"SET k $ {Document}"));
        return runner;
    }

    private static string Run(CommandRunner runner, string commands) => string.Concat(commands.Replace('`', '"').Split("; ")
        .Select(command => Encoding.UTF8.GetString(Wire.Bytes(runner.Run([.. $"JSON.{command}".Split(' ').Select(Encoding.UTF8.GetBytes)])))))
        .Replace("\r\n", " ", StringComparison.Ordinal).Replace('"', '`').TrimEnd();
}
