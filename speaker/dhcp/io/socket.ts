/**
 * The DHCP client's sockets. None binds UDP port 68, so the node's own DHCP client is not affected.
 *
 * A packet socket reaches other hosts. A server on this node needs two more sockets. Its UDP socket does not see the
 * outgoing frames, so it gets a copy by unicast, because a UDP broadcast would also appear on the wire. Some servers
 * reply to that copy's source. The others broadcast, which only an ETH_P_ALL socket sees. For such a socket the kernel
 * clones every outgoing packet of the interface, so it is open only while the node has a UDP socket on port 67.
 */
import { readFileSync } from "node:fs";
import { ETHER_TYPE_IPV4 } from "../../sockets/ethernet.ts";
import { BATCH_FRAMES } from "../../sockets/frame-batch.ts";
import { libc, MSG_DONTWAIT, pollReadable } from "../../sockets/libc.ts";
import type { Link } from "../../sockets/link.ts";
import { PacketSocket } from "../../sockets/packet-socket.ts";
import { connectToOwnAddress } from "../../sockets/udp.ts";
import {
  type ClientMessage,
  decodeFrame,
  decodeMessage,
  encodeFrame,
  FRAME_MAX_BYTES,
  MESSAGE_OFFSET,
  OUTGOING_REPLY_FILTER,
  replyFilter,
  SERVER_PORT,
  type ServerMessage,
} from "../packet.ts";

/** The pause after each batch. It limits a flood to 3,200 frames a second per socket on the main thread. */
const READ_PAUSE_MS = 20;
const ETH_P_ALL = 3;
/** A line of /proc/net/udp with the local port 67. Servers that use a packet socket bind it too. */
const SERVER_SOCKET = /: \w{8}:0043 /;

export interface DhcpSocket {
  /** A failure to send looks like a silent server. */
  send(message: ClientMessage): void;
  close(): void;
}

interface Channel {
  send(bytes: Uint8Array): boolean;
  close(): void;
}

/** Throws BerthError `os` if the interface is gone. */
export function openDhcpSocket({ index, name, mac }: Link, onReply: (reply: ServerMessage) => void): DhcpSocket {
  const wire = openChannel(new PacketSocket(ETHER_TYPE_IPV4, index, replyFilter(index)).fd, decodeFrame, onReply);
  let outgoing: Channel | undefined;
  let unicast: Channel | undefined;
  const closeLocal = (): void => {
    outgoing?.close();
    unicast?.close();
    outgoing = unicast = undefined;
  };
  const sendLocal = (payload: Uint8Array): void => {
    outgoing ??= openChannel(new PacketSocket(ETH_P_ALL, index, OUTGOING_REPLY_FILTER).fd, decodeFrame, onReply);
    if (unicast?.send(payload)) return;
    // Sending fails once the interface's address has changed.
    const stale = unicast;
    unicast = openChannel(connectToOwnAddress(name, SERVER_PORT), decodeMessage, onReply);
    stale?.close();
    unicast.send(payload);
  };
  return {
    send: (message) => {
      const frame = encodeFrame(message, mac);
      try {
        if (SERVER_SOCKET.test(readFileSync("/proc/net/udp", "utf8"))) sendLocal(frame.subarray(MESSAGE_OFFSET));
        else closeLocal();
      } catch {
        closeLocal();
      }
      // This comes last, because a local server with a packet socket replies to it at once.
      wire.send(frame);
    },
    close: () => {
      closeLocal();
      wire.close();
    },
  };
}

/** Takes ownership of the descriptor. */
function openChannel(fd: number, decode: typeof decodeFrame, onReply: (reply: ServerMessage) => void): Channel {
  const buffer = new Uint8Array(FRAME_MAX_BYTES);
  let timer: NodeJS.Timeout | undefined;
  const read = (): void => {
    timer = setTimeout(poll.resume, READ_PAUSE_MS);
    for (let count = 0; count < BATCH_FRAMES && timer !== undefined; count++) {
      const length = libc.recv(fd, buffer, buffer.length, MSG_DONTWAIT);
      if (length < 0) return;
      const reply = decode(buffer.subarray(0, length));
      if (reply !== undefined) onReply(reply);
    }
  };
  const poll = pollReadable(fd, read);
  return {
    send: (bytes) => libc.send(fd, bytes, bytes.length, MSG_DONTWAIT) >= 0,
    close: () => {
      clearTimeout(timer);
      timer = undefined;
      poll.close();
      libc.close(fd);
    },
  };
}
