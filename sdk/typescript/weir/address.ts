import { refused } from './error.ts';

/** Reads `host:port`. An IPv6 address is in brackets. An error leaves the text out, because it may hold a password. */
export function parseAddress(address: string, defaultPort?: number): { host: string; port: number } {
  const [, ipv6, name, digits] = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/i.exec(address) ?? [];
  const host = ipv6 ?? name;
  const port = Number(digits ?? defaultPort);
  if (host && port >= 1 && port <= 65535) return { host, port };
  throw refused("a server's address is invalid; write a host and a port, such as `db.example:6379` or `[::1]:6379`");
}
