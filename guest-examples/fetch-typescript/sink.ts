import { badData, check, concat, deferred, field } from 'weir';

export default deferred({
  name: 'fetch-typescript',
  summary: 'Posts lines to a server that knows the header Idempotency-Key.',
  needs: { 'wasi:http/outgoing-handler': 'It sends requests to `url`.' },
  config: { url: field.string('The address that takes the lines.') },
  open: ({ url }) => ({
    profile: { target: new URL(url).href, maxBatchRecords: 500 },
    async send(key, part) {
      const lines = part.values.flatMap((value) => {
        if (value === null || value.includes(0x0a)) throw badData('a record is null, or has a line feed');
        return [value, '\n'];
      });
      check(await fetch(url, { method: 'POST', headers: { 'idempotency-key': key }, body: concat(lines) }));
    },
  }),
});
