using System.Globalization;

namespace KvNode.Commands.Settings;

/// <summary>The value of <c>latency-tracking-info-percentiles</c>: numbers from 0 to 100 with a blank between them.</summary>
internal static class Percentiles
{
    private const string Invalid = "Invalid latency-tracking-info-percentiles parameters";

    /// <summary>The text with at most six decimals a number, or else the problem.</summary>
    public static (string? Text, string Problem) Parse(string text)
    {
        const NumberStyles Styles = NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;
        var words = text.Length == 0 ? [] : text.Split(' ');
        for (var i = 0; i < words.Length; i++)
        {
            if (!double.TryParse(words[i], Styles, CultureInfo.InvariantCulture, out var percent) || double.IsNaN(percent))
            {
                return (null, Invalid);
            }

            if (percent is < 0 or > 100)
            {
                return (null, "latency-tracking-info-percentiles parameters should sit between [0.0,100.0]");
            }

            words[i] = percent.ToString("0.######", CultureInfo.InvariantCulture);
        }

        var result = string.Join(' ', words);
        return result.Length <= CommandLimits.IdleSettingBytesMax ? (result, "") : (null, "argument is too long");
    }
}
