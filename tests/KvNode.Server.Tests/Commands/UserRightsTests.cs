using KvNode.Commands.Users;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Rules and the users that they make. The conformance suite compares the replies with Redis.</summary>
public sealed class UserRightsTests
{
    [Fact]
    public void RandomRulesMakeTheSameUserAgain() => Testing.Seeds.Run(nameof(RandomRulesMakeTheSameUserAgain), random =>
    {
        string[] parts =
        [
            "on", "off", "reset", "nopass", "resetpass", ">a", "<a", ">b", "#", "~*", "~", "~a*", "%R~b", "%W~b", "%RW~[", "%~x", "resetkeys", "&*", "&c", "resetchannels",
            "+@all", "-@all", "+@read", "-@dangerous", "+@nosuch", "+get", "-GET", "+config|get", "-config", "+select|1", "+config|get|x", "+nosuch|", "clearselectors",
            "(~x +get)", "()", "(+@write &d", "(", ")", "+", "-", "sanitize-payload", "\0", "+|", "+@", "~\xff",
            "db=2,1", "DB=0", "db=", "resetdbs", "alldbs", "(db=1 +get)", "work-budget=5", "work-budget=0", "maxclients=3", "(maxclients=1)",
        ];
        for (var round = 0; round < 300; round++)
        {
            var rights = new UserRights(isStrict: random.Next(2) == 0);
            for (var i = random.Next(20); i > 0; i--)
            {
                _ = rights.Apply(parts[random.Next(parts.Length)]);
            }

            var again = UserRights.From(rights.Rules);
            Assert.Equal(rights.Description, again.Description);
            Assert.Equal(rights.Rules, again.Rules);
            Assert.Equal(rights.Description, UserRights.From(Words(rights.Description)).Description);
        }
    });

    [Fact]
    public void ARuleOfALaterVersionIsKeptAndAllowsNothing()
    {
        var rights = UserRights.From(["-@all", "+fromlater", "+get"]);
        Assert.Equal(["off", "+fromlater", "+get"], rights.Rules);
        Assert.Equal("off resetchannels -@all +get", rights.Description);
    }

    /// <summary>The words outside of parentheses, and each selector as one.</summary>
    private static List<string> Words(string description)
    {
        var words = new List<string>();
        foreach (var word in description.Split(' '))
        {
            if (words is [.., ['(', .., not ')']] || (words.Count > 0 && words[^1] == "("))
            {
                words[^1] += " " + word;
            }
            else
            {
                words.Add(word);
            }
        }

        return words;
    }
}
