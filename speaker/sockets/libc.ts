/**
 * System calls for the frame worker. They are made through the koffi FFI (the host's libc, on 64-bit little-endian
 * Linux), because neither Node.js nor the raw-socket package has AF_PACKET sockets. That package also hides the IPv6
 * hop limit, which RFC 4861 requires us to check, so it is used only for ICMP echo (ping.ts).
 *
 * Koffi passes a Uint8Array as the address of its memory and keeps it alive during the call. An address stored inside
 * another structure (iovec, msghdr, sock_fprog) keeps nothing alive. Code that builds such a structure must hold
 * references to everything it points to for as long as it is in use.
 */
import koffi from "koffi";
import { BerthError } from "../../lib/runtime/errors.ts";

export const AF_INET6 = 10;
export const AF_NETLINK = 16;
export const AF_PACKET = 17;
export const SOCK_DGRAM = 2;
export const SOCK_RAW = 3;
export const SOCK_NONBLOCK = 0o4000;
export const SOCK_CLOEXEC = 0o2000000;
export const SOL_SOCKET = 1;
export const SO_RCVBUF = 8;
export const SO_ATTACH_FILTER = 26;
export const SOL_PACKET = 263;
export const PACKET_ADD_MEMBERSHIP = 1;
export const PACKET_DROP_MEMBERSHIP = 2;
export const PACKET_STATISTICS = 6;
/** A membership type for PACKET_ADD_MEMBERSHIP. */
export const PACKET_MR_PROMISC = 1;
export const MSG_DONTWAIT = 0x40;
export const MSG_TRUNC = 0x20;
export const POLLIN = 1;
export const POLLERR = 8;

export const EINTR = 4;
export const EAGAIN = 11;
export const ENOBUFS = 105;
export const EADDRNOTAVAIL = 99;

/** CLOCK_BOOTTIME of clock_gettime(2): monotonic, and keeps counting while the machine is suspended. */
const CLOCK_BOOTTIME = 7;

type Memory = Uint8Array | null;
/** The functions return -1 on error. */
interface LibcFunctions {
  socket(domain: number, type: number, protocol: number): number;
  bind(fd: number, address: Memory, length: number): number;
  connect(fd: number, address: Memory, length: number): number;
  getsockname(fd: number, address: Memory, length: Memory): number;
  setsockopt(fd: number, level: number, option: number, value: Memory, length: number): number;
  getsockopt(fd: number, level: number, option: number, value: Memory, length: Memory): number;
  recv(fd: number, buffer: Memory, length: number, flags: number): number;
  send(fd: number, buffer: Memory, length: number, flags: number): number;
  recvmmsg(fd: number, messages: Memory, count: number, flags: number, timeout: Memory): number;
  sendmmsg(fd: number, messages: Memory, count: number, flags: number): number;
  poll(fds: Memory, count: number, timeoutMs: number): number;
  eventfd(initial: number, flags: number): number;
  memfd_create(name: string, flags: number): number;
  read(fd: number, buffer: Memory, length: number): number;
  close(fd: number): number;
  clock_gettime(clock: number, time: Memory): number;
  _exit(code: number): void;
}

/** Loads the functions. Throws BerthError `os` on a platform whose structures have a different layout. */
function loadLibc(): LibcFunctions {
  if (process.platform !== "linux" || !["x64", "arm64"].includes(process.arch)) {
    throw new BerthError(
      "os",
      `the speaker requires 64-bit Linux (x64 or arm64), got ${process.platform} ${process.arch}`,
    );
  }
  const libc = koffi.load(null);
  return {
    socket: libc.func("int socket(int, int, int)"),
    bind: libc.func("int bind(int, void *, uint32_t)"),
    connect: libc.func("int connect(int, void *, uint32_t)"),
    getsockname: libc.func("int getsockname(int, void *, void *)"),
    setsockopt: libc.func("int setsockopt(int, int, int, void *, uint32_t)"),
    getsockopt: libc.func("int getsockopt(int, int, int, void *, void *)"),
    recv: libc.func("long recv(int, void *, size_t, int)"),
    send: libc.func("long send(int, void *, size_t, int)"),
    recvmmsg: libc.func("int recvmmsg(int, void *, uint32_t, int, void *)"),
    sendmmsg: libc.func("int sendmmsg(int, void *, uint32_t, int)"),
    poll: libc.func("int poll(void *, unsigned long, int)"),
    eventfd: libc.func("int eventfd(uint32_t, int)"),
    memfd_create: libc.func("int memfd_create(const char *, unsigned int)"),
    read: libc.func("long read(int, void *, size_t)"),
    close: libc.func("int close(int)"),
    clock_gettime: libc.func("int clock_gettime(int, void *)"),
    _exit: libc.func("void _exit(int)"),
  };
}

export const libc: LibcFunctions = loadLibc();

export function errno(): number {
  return koffi.errno();
}

/**
 * The address of the first byte, for use as a pointer in a structure. See the note at the top of this file about
 * keeping the memory alive.
 */
export function pointerTo(memory: Uint8Array): bigint {
  return koffi.address(memory);
}

/** Returns the result of a successful call. Otherwise throws BerthError `os`, naming the call and the errno. */
export function checkSyscall(call: string, result: number): number {
  if (result >= 0) return result;
  const number = errno();
  const name = Object.entries(koffi.os.errno).find(([, value]) => value === number)?.[0] ?? `errno ${number}`;
  const hint = name === "EPERM" || name === "EACCES" ? "; the speaker needs the NET_RAW capability" : "";
  throw new BerthError("os", `${call}: ${name}${hint}`);
}

/**
 * Calls `onReadable` from the event loop once the descriptor has data or an error, and then not again until `resume`.
 * Call `close` before closing the descriptor.
 */
export function pollReadable(fd: number, onReadable: () => void): { resume(): void; close(): void } {
  const onEvent = (): void => {
    handle.stop();
    onReadable();
  };
  const handle = koffi.node.poll(fd, { readable: true }, onEvent);
  return { resume: () => handle.start({ readable: true }, onEvent), close: () => handle.close() };
}

const time = new Uint8Array(16);
const timeView = new DataView(time.buffer);

/**
 * CLOCK_BOOTTIME in fractional milliseconds. The seconds are read as 32 bits, which is enough for 136 years of uptime.
 */
export function bootMs(): number {
  libc.clock_gettime(CLOCK_BOOTTIME, time);
  return timeView.getUint32(0, true) * 1000 + timeView.getUint32(8, true) / 1e6;
}

/**
 * Exits at once with _exit(2), without running handlers or waiting for threads. The alternatives do not work:
 * `process.exit` waits for the worker thread, for ever if that is stuck in a system call, and PID 1 of a container
 * cannot kill itself with a signal (pid_namespaces(7)).
 */
export function exitImmediately(code: number): void {
  libc._exit(code);
}
