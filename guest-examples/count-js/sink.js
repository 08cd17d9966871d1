// A sink that counts the records of each transaction. This file implements the contract's calls.
// folder.js stores the counts, and errors.js passes errors to the host.

import { broken, conflict, refused, typedErrors } from './errors.js';
import { Folder, bytesOf } from './folder.js';

// The handle is the count as decimal digits. If you change the format, change this name.
const HANDLE_FORMAT = 'count/1';
const LARGEST_U32 = 2 ** 32 - 1;

// The host checks the configuration against this before it opens the sink.
const SCHEMA = {
  $schema: 'https://json-schema.org/draft/2020-12/schema',
  type: 'object',
  properties: {
    directory: {
      type: 'string',
      minLength: 1,
      description: 'The folder that the counts are written to, by the name that the grant gives it.',
    },
  },
  required: ['directory'],
  additionalProperties: false,
};

const DOCUMENTATION = `Counts the records of each transaction, and shows the count when the transaction is committed.

A committed transaction is a file \`<label>.count\` with the number of its records. Until then it is a hidden file, so a reader
that passes over hidden files sees each count exactly once.

Needs a folder: \`grant: { folders: { /out: ./counts } }\` with the config \`{ directory: /out }\`.
`;

// Set by open. An instance is opened once.
let folder;
// Between begin and precommit: { label, records }.
let transaction;

function describe() {
  return {
    name: 'count-js',
    version: '0.1.0',
    summary: 'Counts the records of each transaction (example in JavaScript).',
    documentation: DOCUMENTATION,
    configSchema: JSON.stringify(SCHEMA, undefined, 2),
    guarantee: 'exactly-once',
    handleFormats: [HANDLE_FORMAT],
    needs: [{ name: 'wasi:filesystem/preopens', why: 'The counts are files in the folder that `directory` names.' }],
  };
}

// Writers, committers and probes all need only an existing folder.
function open(setup) {
  const { directory } = parseConfig(setup.config);
  folder = new Folder(directory);
  return {
    target: `folder ${directory}`,
    // Counting does not read the records, so the sink requests no optional columns.
    ends: false,
    keys: false,
    timestamps: false,
    headers: false,
    maxBatchBytes: 0,
    maxBatchRecords: 0,
    // Prepared files never expire. No write can arrive after its process has ended.
    preparedLifetimeS: undefined,
    settleMs: 0,
    // The folder has no other name, and a committed count keeps its label while its file exists.
    alsoKnownAs: [],
    labelsKeptS: undefined,
  };
}

function parseConfig(json) {
  let config;
  try {
    config = JSON.parse(json);
  } catch (error) {
    throw refused(`the configuration does not fit: ${error.message}`);
  }
  if (typeof config?.directory !== 'string') throw refused('the configuration does not fit: `directory` is missing');
  return config;
}

// Writes nothing yet, but fails early if the label is already in use.
function begin({ label }) {
  needOpened();
  if (transaction) throw broken(`begin of ${label} while ${transaction.label} is open`);
  if (folder.knows(label)) throw conflict(`${label} is taken`);
  transaction = { label, records: 0 };
}

function invoke(label, batch) {
  if (transaction?.label !== label) throw broken(`invoke of ${label}, which is not open`);
  transaction.records += batch.count;
  return [];
}

function precommit(label) {
  if (transaction?.label !== label) throw broken(`precommit of ${label}, which is not open`);
  const { records } = transaction;
  transaction = undefined;
  folder.prepare(label, contentOf(records));
  // Omit the count if it does not fit in 32 bits.
  return { handle: bytesOf(String(records)), records: records <= LARGEST_U32 ? records : undefined };
}

function commit({ label }, handle) {
  needOpened();
  const digits = String.fromCharCode(...handle);
  if (!/^[0-9]+$/.test(digits)) throw broken(`the handle of ${label} is not a ${HANDLE_FORMAT}`);
  return folder.commit(label, contentOf(digits));
}

// Works from the label alone, because the transaction's writer may have died.
function abort({ label }) {
  needOpened();
  if (transaction?.label === label) transaction = undefined;
  folder.abort(label);
}

function needOpened() {
  if (!folder) throw broken('called before open');
}

const contentOf = (records) => `${records}\n`;

// The host calls these functions. The export is named after the interface, and typedErrors converts
// exceptions to the contract's error.
export const sink = {
  describe,
  open: typedErrors(open),
  begin: typedErrors(begin),
  invoke: typedErrors(invoke),
  precommit: typedErrors(precommit),
  commit: typedErrors(commit),
  abort: typedErrors(abort),
};
