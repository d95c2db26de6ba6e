using KvNode.Server.Hosting;
using KvNode.Server.Network;
using KvNode.Server.Tools;

// The log and the backups hold all values, and the hashes of passwords.
KvNode.Native.Libc.CloseFilesToOthers();
HomeDirectory.NameIfUnknown();
Keypad.LeaveAlone();
SocketEngine.Prepare();
if (OpenFiles.Max() < KvNode.Server.Limits.FilesMin)
{
    return OpenFiles.Refuse();
}

Features.Install();
return await Application.RunAsync(args);
