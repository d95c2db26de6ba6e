using Microsoft.Extensions.Options;

namespace KvNode.Embedded;

/// <summary>Gives the options of <c>AddKvNode</c> to the program's parser, so that a wrong setting fails the host before any service starts.</summary>
internal sealed class OptionsCheck : IValidateOptions<KvNodeOptions>
{
    public ValidateOptionsResult Validate(string? name, KvNodeOptions options)
    {
        if (name != Options.DefaultName)
        {
            return ValidateOptionsResult.Skip;
        }

        try
        {
            ProgramContext.Method<Action<string[]>>("CheckFlags")(KvNodeOptions.ToArguments(options));
            return ValidateOptionsResult.Success;
        }
        catch (ArgumentException e)
        {
            return ValidateOptionsResult.Fail($"KvNode: {e.Message}");
        }
    }
}
