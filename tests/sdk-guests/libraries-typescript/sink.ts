// Tries one library of docs/libraries.md in `open`, and logs the result.

import { createClient } from '@clickhouse/client-web';
import * as msgpack from '@msgpack/msgpack';
import { AwsClient } from 'aws4fetch';
import dayjs from 'dayjs';
import moment from 'moment-timezone';
import * as uuid from 'uuid';
import { check, field, keyed, log } from 'weir';
import * as z from 'zod';

const TEXT = 'Grüße';

const trials: Record<string, (url: string) => unknown> = {
  async '@clickhouse/client-web'(url) {
    const client = createClient({ url });
    await client.command({ query: 'create table words (word String) engine = Memory' });
    await client.insert({ table: 'words', values: [{ word: TEXT }], format: 'JSONEachRow' });
    const rows = await client.query({ query: 'select word from words', format: 'JSONEachRow' });
    return (await rows.json<{ word: string }>())[0].word;
  },
  async aws4fetch(url) {
    const client = new AwsClient({
      accessKeyId: 'KEYOFTHETESTS',
      secretAccessKey: 'SecretOfTheTests',
      service: 's3',
      region: 'us-east-1',
    });
    check(await client.fetch(`${url}/a b`, { method: 'PUT', body: TEXT }));
    return check(await client.fetch(`${url}/a b`)).text();
  },
  '@msgpack/msgpack': () => msgpack.decode(msgpack.encode(TEXT)),
  dayjs: () => dayjs('2024-02-28').add(1, 'day').format('MM-DD'),
  fetch: async (url) => check(await fetch(url, { method: 'POST', body: TEXT })).text(),
  'fetch without await': (url) => void fetch(url),
  'moment-timezone': () => moment.tz('2024-07-01', 'Europe/Berlin').zoneAbbr(),
  timeZone: () => new Date().toLocaleDateString('en', { timeZone: 'Asia/Shanghai' }),
  uuid: () => uuid.validate(uuid.v7()),
  zod: () => z.url().safeParse('https://example.com/a').success && !z.url().safeParse('a').success,
};

export default keyed({
  name: 'libraries-typescript',
  summary: 'Drops records.',
  config: { library: field.string(), url: field.string() },
  async open({ library, url }) {
    log.warn('result:', await trials[library](url));
    return { profile: { target: url }, put() {} };
  },
});
