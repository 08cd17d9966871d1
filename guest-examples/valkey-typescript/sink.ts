import { field, type Outcome, staged } from 'weir';
import { Client } from './resp.ts';

const NOTES = 'weir:labels';

// A failing script does not roll back, so the note follows the move.
const SETTLE = `
if ARGV[1] == 'commit' and redis.call('HEXISTS', KEYS[1], KEYS[2]) == 0 then
  while redis.call('LMOVE', KEYS[2], KEYS[3], 'LEFT', 'RIGHT') do end end
redis.call('HSETNX', KEYS[1], KEYS[2], ARGV[1])
return redis.call('UNLINK', KEYS[2])`;

export default staged({
  name: 'valkey-typescript',
  summary: 'Appends each record to a Valkey list.',
  needs: { 'wasi:sockets/tcp': 'It connects to `server`.' },
  config: {
    server: field.string('The server, as `host:port`.'),
    list: field.string('The key of the list.'),
  },

  open({ server, list }) {
    const db = new Client(server);
    db.call(['PING']);
    return {
      profile: { target: `valkey://${server}/${list}`, gaps: true },
      stage(label, batch) {
        db.call(['RPUSH', label], batch);
      },
      staged: (label) => Number(db.call(['LLEN', label])),
      settle(label, outcome) {
        db.call(['EVAL', SETTLE, '3', NOTES, label, list, outcome]);
      },
      outcome: (label) => db.call(['HGET', NOTES, label]) as Outcome | null,
    };
  },
});
