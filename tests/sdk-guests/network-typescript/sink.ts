// Sends each record with all its columns over TCP, TLS or HTTP, for the host's system tests.

import { field, log, type Rejection, request, type SinkRecord, Socket, schema, simple, unavailable } from 'weir';

type Parts = (string | Uint8Array)[];

export default simple({
  name: 'network-typescript',
  summary: 'Sends a line for each record to a server.',
  config: {
    via: field.oneOf(['tcp', 'tls', 'http'], 'The protocol.'),
    address: field.string('The server as `host:port`, or the URL for `http`.'),
  },

  open({ via, address }) {
    log.warn('opened');
    if (schema.ask()) schema.plan('planned');
    return {
      profile: { target: `${via}:${address}`, keys: true, timestamps: true, headers: true },
      write(batch) {
        for (const { name, kind, required, key, hasDefault, metadata } of schema.columns()) {
          log.warn(`column ${name}: ${kind} ${+required}${+key}${+hasDefault}${+metadata}`);
        }
        const lines: Parts = [];
        const rejections: Rejection[] = [];
        for (const record of batch) {
          const { index, text } = record;
          if (text === 'crash') throw new Error('asked to crash');
          if (text === 'reject') rejections.push({ index, reason: 'asked to' });
          else lines.push(...line(record));
        }
        const answer = via === 'http' ? post(address, lines) : send(address, via === 'tls', lines);
        if (answer !== 'ok') throw unavailable('the server did not answer `ok`');
        return rejections;
      },
    };
  },
});

function line({ id, key, timestamp, headers, value }: SinkRecord): Parts {
  const pairs = headers.flatMap(([name, value], index) => [`${index ? ',' : ''}${name}=`, value ?? '-']);
  return [`${id}\t`, key ?? '-', `\t${timestamp ?? '-'}\t`, ...pairs, '\t', value ?? '-', '\n'];
}

function send(address: string, tls: boolean, lines: Parts): string {
  using socket = new Socket(address, { tls });
  socket.write([...lines, '\n']);
  return socket.readLine();
}

function post(url: string, lines: Parts): string | undefined {
  const response = request(url, { body: lines }).check();
  return response.status === 200 ? response.text().trimEnd() : undefined;
}
