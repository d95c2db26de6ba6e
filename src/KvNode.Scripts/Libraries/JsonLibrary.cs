using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary><c>cjson</c></summary>
internal static class JsonLibrary
{
    private const string ArrayMarkName = "__is_cjson_array";

    /// <summary>A table is an array if its metatable has a true value at this key.</summary>
    public static LuaString ArrayMark { get; } = LuaString.Of(ArrayMarkName);

    public static LuaTable ArrayMetatable { get; } = LibraryTable.Make((ArrayMarkName, true));

    /// <summary>The settings are those of the run.</summary>
    /// <param name="hasArrayMarks">See <see cref="ScriptSettings.LacksJsonArrayMarks"/>.</param>
    public static LuaTable Make(bool hasArrayMarks) => Make(static machine => machine.Json, hasArrayMarks);

    private static LuaTable Make(Func<Machine, JsonSettings> settings, bool hasArrayMarks) => LibraryTable.Make(
    [
        ("decode", Function(settings, Decode)),
        .. hasArrayMarks ? new[] { ("decode_array_with_array_mt", Function(settings, ChooseArrayMarks)) } : [],
        ("decode_invalid_numbers", Function(settings, static (in arguments, settings) =>
            settings.DecodesInvalidNumbers = Choose(arguments, settings.DecodesInvalidNumbers))),
        ("decode_max_depth", Function(settings, static (in arguments, settings) =>
            settings.DecodeDepthMax = Number(arguments, 1, settings.DecodeDepthMax, 1, int.MaxValue))),
        ("encode", Function(settings, (in arguments, settings) => Encode(arguments, settings, hasArrayMarks))),
        ("encode_invalid_numbers", Function(settings, ChooseInvalidNumbers)),
        ("encode_keep_buffer", Function(settings, static (in arguments, settings) =>
            settings.KeepsBuffer = Choose(arguments, settings.KeepsBuffer))),
        ("encode_max_depth", Function(settings, static (in arguments, settings) =>
            settings.EncodeDepthMax = Number(arguments, 1, settings.EncodeDepthMax, 1, int.MaxValue))),
        ("encode_number_precision", Function(settings, static (in arguments, settings) =>
            settings.NumberDigits = Number(arguments, 1, settings.NumberDigits, 1, NumberFormatter.LuaDigits))),
        ("encode_sparse_array", Function(settings, ChooseSparseArrays)),
        ("new", LibraryTable.Function((in arguments) => New(arguments.Machine, hasArrayMarks))),
        ("null", LuaValue.NullPointer),
        ("_NAME", LibraryTable.Text("cjson")),
        ("_VERSION", LibraryTable.Text("2.1.0")),
    ]);

    private delegate LuaValue SettingsCode(in Arguments arguments, JsonSettings settings);

    private static LuaValue Function(Func<Machine, JsonSettings> settings, SettingsCode code) =>
        LibraryTable.Function((in arguments) => code(arguments, settings(arguments.Machine)));

    /// <summary>A module of the script's own, with settings of its own.</summary>
    private static LuaTable New(Machine machine, bool hasArrayMarks)
    {
        const int ModuleBytes = 2000;
        const int ModuleSteps = 100;
        machine.SpendInFull(ModuleSteps);
        machine.Allocate(ModuleBytes);
        var settings = new JsonSettings();
        return Make(_ => settings, hasArrayMarks);
    }

    private static LuaValue Encode(in Arguments arguments, JsonSettings settings, bool hasArrayMarks)
    {
        CheckCount(arguments);
        return new JsonEncoder(arguments.Machine, settings, hasArrayMarks).Encode(arguments[1]);
    }

    private static LuaValue Decode(in Arguments arguments, JsonSettings settings)
    {
        CheckCount(arguments);
        var json = arguments.String(1);
        arguments.Machine.CountBeforeDecoding(json.Length);
        return new JsonDecoder(arguments.Machine, settings, json.Bytes).Decode();
    }

    private static void CheckCount(in Arguments arguments)
    {
        if (arguments.Count != 1)
        {
            throw arguments.Bad(1, "expected 1 argument");
        }
    }

    private static LuaValue ChooseArrayMarks(in Arguments arguments, JsonSettings settings) => settings.MarksArrays = Choose(arguments, settings.MarksArrays);

    private static LuaValue ChooseInvalidNumbers(in Arguments arguments, JsonSettings settings)
    {
        if (!arguments[1].IsNil)
        {
            settings.EncodedInvalidNumbers = arguments[1].Reference is LuaString word && word.Bytes.AsSpan().SequenceEqual("null"u8)
                ? InvalidNumbers.Null
                : Choose(arguments, false) ? InvalidNumbers.Written : InvalidNumbers.Refused;
        }

        return settings.EncodedInvalidNumbers == InvalidNumbers.Null
            ? LuaString.Of("null"u8)
            : settings.EncodedInvalidNumbers == InvalidNumbers.Written;
    }

    private static LuaValue ChooseSparseArrays(in Arguments arguments, JsonSettings settings)
    {
        settings.ConvertsSparseArrays = Choose(arguments, settings.ConvertsSparseArrays);
        settings.SparseRatio = Number(arguments, 2, settings.SparseRatio, 0, int.MaxValue);
        settings.SparseLengthMin = Number(arguments, 3, settings.SparseLengthMin, 0, int.MaxValue);
        return arguments.Machine.Return([settings.ConvertsSparseArrays, settings.SparseRatio, settings.SparseLengthMin]);
    }

    /// <summary>A truth, or one of the words "on" and "off".</summary>
    private static bool Choose(in Arguments arguments, bool otherwise)
    {
        if (arguments[1].IsNil || arguments[1].IsBoolean)
        {
            return arguments[1].IsNil ? otherwise : arguments[1].IsTruthy;
        }

        return arguments.Text(1) switch
        {
            "on" => true,
            "off" => false,
            var word => throw arguments.Bad(1, $"invalid option '{word}'"),
        };
    }

    private static int Number(in Arguments arguments, int position, int otherwise, int least, int most)
    {
        var number = arguments.Integer(position, otherwise);
        return number >= least && number <= most
            ? number
            : throw arguments.Bad(position, $"expected integer between {least} and {most}");
    }
}
