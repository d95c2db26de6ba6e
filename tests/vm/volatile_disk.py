"""A disk for qemu whose write cache does not survive a power cut. A kill of qemu alone would keep all that the guest's kernel has written."""
import mmap
import socket
import struct
import subprocess
import threading

SIZE = 512 << 20
SECTOR = 512

# The Network Block Device protocol, with its oldstyle handshake.
HAS_FLAGS, SEND_FLUSH = 1, 4
GREETING = struct.pack('>8sQQI124x', b'NBDMAGIC', 0x420281861253, SIZE, HAS_FLAGS | SEND_FLUSH)
REQUEST = struct.Struct('>6xH8sQI')
SUCCESS = struct.pack('>II', 0x67446698, 0)
READ, WRITE, FLUSH = 0, 1, 3


class VolatileDisk:
    def __init__(self, path, file_system):
        with open(path, 'w+b') as file:
            file.truncate(SIZE)
            subprocess.run([f'mkfs.{file_system}', '-q', path], check=True)
            self._medium = mmap.mmap(file.fileno(), SIZE)
        self._listener = socket.create_server(f'{path}.socket', family=socket.AF_UNIX)
        self._cache = {}
        self._server = None
        self.qemu_flags = ['-drive', f'file=nbd:unix:{path}.socket,format=raw,if=virtio']
        # Gets the old and the new bytes of the cached sectors at each flush, and says whether the power fails before it.
        self.fails_at = None

    def power_on(self, cut):
        """Once the event `cut` is set, the disk answers no request."""
        self.fails_at = None
        self._server = threading.Thread(target=self._serve, args=[cut], daemon=True)
        self._server.start()

    def power_off(self, random):
        """Call it after qemu has ended. Each cached sector reaches the medium or not. Returns the number of lost ones."""
        self._server.join()
        chance = random.choice([0.1, 0.5, 1])
        lost = [offset for offset in self._cache if random.random() < chance]
        for offset in lost:
            del self._cache[offset]
        self._flush()
        return len(lost)

    def _serve(self, cut):
        connection, _ = self._listener.accept()
        with connection, connection.makefile('rb') as requests:
            connection.sendall(GREETING)
            try:
                while len(header := requests.read(REQUEST.size)) == REQUEST.size:
                    command, cookie, offset, length = REQUEST.unpack(header)
                    data = requests.read(length) if command == WRITE else b''
                    if command == FLUSH and self.fails_at and self.fails_at(self._changes()):
                        cut.set()
                    if not cut.is_set():
                        connection.sendall(SUCCESS + cookie + self._execute(command, offset, length, data))
            except ConnectionError:
                if not cut.is_set():
                    raise

    def _execute(self, command, offset, length, data):
        assert offset % SECTOR == 0 and length % SECTOR == 0, (offset, length)
        sectors = range(offset, offset + length, SECTOR)
        if command == READ:
            return b''.join(self._cache.get(at) or self._medium[at:at + SECTOR] for at in sectors)
        if command == WRITE:
            self._cache.update((at, data[at - offset:at - offset + SECTOR]) for at in sectors)
        else:
            assert command == FLUSH, command
            self._flush()
        return b''

    def _changes(self):
        return ((self._medium[offset:offset + SECTOR], sector) for offset, sector in self._cache.items())

    def _flush(self):
        for offset, sector in self._cache.items():
            self._medium[offset:offset + SECTOR] = sector
        self._cache.clear()
