// Keeps a copy of a table in a Meilisearch index. The hash of a row's key is its `_key`.

import { type EnqueuedTaskPromise, Meilisearch, MeilisearchApiError } from 'meilisearch';
import { badData, changes, check, field, refused, SinkError, unavailable } from 'weir';

export default changes({
  name: 'meilisearch-typescript',
  summary: 'Keeps a copy of a table in a Meilisearch index.',
  needs: { 'wasi:http/outgoing-handler': 'It sends requests to `url`.' },
  config: {
    url: field.string('The server.'),
    api_key: field.string('A key that may write the index, and read tasks.').optional(),
    index: field.string('The index. The first upsert creates it.'),
    batch: field.integer('The most changes in one task.').default(10000),
  },
  async open({ url, api_key: apiKey, index: name, batch }, { role }) {
    const client = new Meilisearch({ host: url, apiKey, defaultWaitOptions: { timeout: 0, interval: 10 } });
    const index = client.index(name);
    if (role === 'probe') await client.tasks.getTasks({ limit: 1 }).catch(withKind);
    return {
      profile: { target: `${new URL(url).origin}/${name}`, maxBatchRecords: batch },
      upsert(rows) {
        // The client's own JSON could not hold a 64-bit number.
        const lines = rows.map(({ json, keyHash }) => `${json.slice(0, -1)},"_key":"${keyHash}"}`).join('\n');
        return applied(index.addDocumentsFromString(lines, 'application/x-ndjson', { primaryKey: '_key' }));
      },
      delete: (rows) => applied(index.deleteDocuments(rows.map(({ keyHash }) => keyHash))),
    };
  },
});

/** The server only queues a write. Its task fails as a whole, so Weir searches for a refused row. */
async function applied(queued: EnqueuedTaskPromise): Promise<void> {
  const { status, type, error } = await queued.waitTask().catch(withKind);
  if (status === 'succeeded' || (type === 'documentDeletion' && error?.code === 'index_not_found')) return;
  if (error?.type !== 'invalid_request') throw unavailable(error?.message ?? `the task is ${status}`);
  throw (error.code.includes('document') ? badData : refused)(error.message, { code: error.code });
}

/** The client wraps the SDK's errors, and has its own for a status. */
function withKind(error: Error): never {
  if (error instanceof MeilisearchApiError) {
    if (error.cause?.code === 'malformed_payload') throw badData(error.message);
    check(error.response, `a request (${error.cause?.code})`);
  }
  throw error.cause instanceof SinkError ? error.cause : error;
}
