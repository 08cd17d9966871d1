import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Config, field, simple } from 'weir';
import { open } from 'weir/testing';

const config = {
  url: field.string('Where to.', { pattern: '^http' }),
  tries: field.integer('How often.', { minimum: 1, maximum: 9 }).default(3),
  mode: field.oneOf(['fast', 'safe']).optional(),
  tags: field.array(field.string()).default([]),
  weights: field.record(field.number()).optional(),
  tls: field.object({ verify: field.boolean().default(true) }).optional(),
};

let given: Config<typeof config> | undefined;
const plugin = simple({
  name: 'configured',
  summary: 'Keeps its config.',
  config,
  open(config) {
    given = config;
    return { profile: { target: config.url }, write() {} };
  },
});

test('the schema has descriptions, defaults and required keys, and allows no others', () => {
  const { properties, required, additionalProperties } = JSON.parse(plugin.description.configSchema);
  assert.deepEqual([required, additionalProperties], [['url'], false]);
  assert.deepEqual(properties.tries, {
    type: 'integer',
    description: 'How often.',
    minimum: 1,
    maximum: 9,
    default: 3,
  });
  assert.deepEqual(properties.mode, { type: 'string', enum: ['fast', 'safe'] });
  assert.deepEqual(properties.weights, { type: 'object', additionalProperties: { type: 'number' } });
});

test('the sink gets typed values, with defaults at every depth', () => {
  open(plugin, { url: 'http://a', tls: {} });
  assert.ok(given);
  const typed: [string, number, 'fast' | 'safe' | undefined, string[]] = [
    given.url,
    given.tries,
    given.mode,
    given.tags,
  ];
  assert.deepEqual(typed, ['http://a', 3, undefined, []]);
  assert.deepEqual(given.tls, { verify: true });
  // @ts-expect-error: the declaration has no such key
  assert.equal(given.port, undefined);
});

test('a wrong config is refused with its key, and without its value', () => {
  const cases: [object, string][] = [
    [{ url: undefined }, '`config.url` is missing; it takes a string that matches ^http'],
    [{ url: 'secret' }, '`config.url` takes a string that matches ^http'],
    [{ tries: 1.5 }, '`config.tries` takes an integer from 1 up to 9'],
    [{ tries: 10 }, '`config.tries` takes an integer from 1 up to 9'],
    [{ mode: null }, '`config.mode` takes one of fast, safe'],
    [{ tags: ['a', 1] }, '`config.tags[1]` takes a string'],
    [{ weights: [] }, '`config.weights` takes a mapping'],
    [{ tls: { constructor: 1 } }, '`config.tls.constructor` is unknown; the keys are: verify'],
  ];
  for (const [change, message] of cases) {
    assert.throws(() => open(plugin, { url: 'http://a', ...change }), { kind: 'refused', message });
  }
});

test('a default must fit its field', () => {
  assert.throws(() => field.integer('', { minimum: 1 }).default(0), /`default` takes an integer from 1/);
});

test('advice becomes a hint on its key', () => {
  assert.equal(field.integer().advice('write digits').optional().schema['x-weir-write'], 'write digits');
});
