// The SDK for sinks in TypeScript.

export { Batch, type Header, type SinkRecord } from './batch.ts';
export { concat, type Data, decode, encode } from './bytes.ts';
export type { Change } from './changes/reader.ts';
export type { Value } from './changes/value.ts';
export { type ChangesSink, changes } from './changes.ts';
export { type Config, type Field, type Fields, field } from './config.ts';
export type * from './contract.ts';
export { type DeferredPlugin, type DeferredSink, deferred } from './deferred.ts';
export { env } from './env.ts';
export { badData, broken, conflict, type ErrorDetails, refused, SinkError, unavailable } from './error.ts';
export { Folder } from './folder.ts';
export { check, type RequestOptions, Response, request } from './http.ts';
export { log } from './log.ts';
export type { Part } from './part.ts';
export type { SchemaColumn } from './platform.ts';
export { type About, type Async, bare, type Plugin, type Rejections, type Sink } from './plugin.ts';
export {
  cell,
  type DataType,
  isDelete,
  type Rows,
  type TableColumn,
  type TextRow,
  textRow,
  type Values,
} from './rows.ts';
export { schema } from './schema.ts';
export { sha256 } from './sha256.ts';
export { type KeyedSink, keyed, type SimpleSink, simple } from './simple.ts';
export { Socket, type SocketOptions } from './socket.ts';
export { type Outcome, type StagedSink, staged } from './staged.ts';
export { type Definition, type TableChange, type TablePlugin, type TableSink, table } from './table.ts';
