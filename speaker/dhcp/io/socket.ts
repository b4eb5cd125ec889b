/** The DHCP client's packet socket. It binds no UDP port, so the node's own DHCP client is not affected. */
import { ETHER_TYPE_IPV4 } from "../../sockets/ethernet.ts";
import { BATCH_FRAMES } from "../../sockets/frame-batch.ts";
import { libc, MSG_DONTWAIT, pollReadable } from "../../sockets/libc.ts";
import type { Link } from "../../sockets/link.ts";
import { PacketSocket } from "../../sockets/packet-socket.ts";
import {
  type ClientMessage,
  decodeFrame,
  encodeFrame,
  FRAME_MAX_BYTES,
  replyFilter,
  type ServerMessage,
} from "../packet.ts";

/** The pause after each batch. It limits a flood to 3,200 frames a second on the main thread. */
const READ_PAUSE_MS = 20;

export interface DhcpSocket {
  /** A failure to send looks like a silent server. */
  send(message: ClientMessage): void;
  close(): void;
}

/** Throws BerthError `os` if the interface is gone. */
export function openDhcpSocket({ index, mac }: Link, onReply: (reply: ServerMessage) => void): DhcpSocket {
  const socket = new PacketSocket(ETHER_TYPE_IPV4, index, replyFilter(index));
  const buffer = new Uint8Array(FRAME_MAX_BYTES);
  let timer: NodeJS.Timeout | undefined;
  const read = (): void => {
    timer = setTimeout(poll.resume, READ_PAUSE_MS);
    for (let count = 0; count < BATCH_FRAMES && timer !== undefined; count++) {
      const length = libc.recv(socket.fd, buffer, buffer.length, MSG_DONTWAIT);
      if (length < 0) return;
      const reply = decodeFrame(buffer.subarray(0, length));
      if (reply !== undefined) onReply(reply);
    }
  };
  const poll = pollReadable(socket.fd, read);
  return {
    send: (message) => {
      const frame = encodeFrame(message, mac);
      libc.send(socket.fd, frame, frame.length, MSG_DONTWAIT);
    },
    close: () => {
      clearTimeout(timer);
      timer = undefined;
      poll.close();
      socket.close();
    },
  };
}
