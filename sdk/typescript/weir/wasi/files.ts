import { getDirectories } from 'wasi:filesystem/preopens@0.2.12';
import { type Descriptor, filesystemErrorCode } from 'wasi:filesystem/types@0.2.12';
import type { IoError } from 'wasi:io/streams@0.2.12';
import { fileError } from '../error.ts';
import type { Files } from '../platform.ts';
import { failureOf, write } from './streams.ts';

const FOLLOW = { symlinkFollow: true };
const POSIX: Record<string, string> = {
  access: 'EACCES',
  busy: 'EBUSY',
  exist: 'EEXIST',
  'file-too-large': 'EFBIG',
  'insufficient-space': 'ENOSPC',
  invalid: 'EINVAL',
  io: 'EIO',
  'is-directory': 'EISDIR',
  loop: 'ELOOP',
  'name-too-long': 'ENAMETOOLONG',
  'no-entry': 'ENOENT',
  'not-directory': 'ENOTDIR',
  'not-empty': 'ENOTEMPTY',
  'not-permitted': 'EPERM',
  quota: 'EDQUOT',
  'read-only': 'EROFS',
};

/** The longest path comes first. Each call of `getDirectories` makes new handles, so they are kept. */
let grants: { root: Descriptor; path: string[] }[] | undefined;

const parts = (path: string): string[] => path.split('/').filter((part) => part !== '' && part !== '.');

/** The result holds no handle of its own, so it needs no `close`. */
export function openFolder(path: string): Files {
  grants ??= getDirectories()
    .map(([root, path]) => ({ root, path: parts(path) }))
    .sort((a, b) => b.path.length - a.path.length);
  const wanted = parts(path);
  const grant = grants.find((grant) => grant.path.every((part, index) => part === wanted[index]));
  if (!grant) throw fileError('ENOENT');
  return filesIn(grant.root, ['.', ...wanted.slice(grant.path.length)].join('/'));
}

function filesIn(root: Descriptor, folder: string): Files {
  const at = (name: string) => `${folder}/${name}`.toWellFormed();
  const open = () => root.openAt(FOLLOW, folder, { directory: true }, { read: true });
  guarded(open)()[Symbol.dispose]();
  return {
    size: guarded((name) => Number(root.statAt(FOLLOW, at(name)).size)),
    list: guarded(() => {
      using handle = open();
      using entries = handle.readDirectory();
      const names: string[] = [];
      for (let entry = entries.readDirectoryEntry(); entry; entry = entries.readDirectoryEntry())
        names.push(entry.name);
      return names;
    }),
    read: guarded((name, offset, length) => {
      using file = root.openAt(FOLLOW, at(name), {}, { read: true });
      return file.read(BigInt(length), BigInt(offset))[0];
    }),
    write: guarded((name, bytes, mode) => {
      using file = root.openAt(FOLLOW, at(name), { create: true, truncate: mode === 'replace' }, { write: true });
      using stream = file.appendViaStream();
      write(stream, bytes, () => {
        stream.blockingFlush();
        return true;
      });
      stream.blockingFlush();
      file.sync();
    }),
    rename: guarded((from, to) => root.renameAt(at(from), root, at(to))),
    remove: guarded((name) => root.unlinkFileAt(at(name))),
    sync: guarded(() => {
      using handle = open();
      handle.sync();
    }),
  };
}

/** Turns WASI's failures into errors of the contract. */
function guarded<A extends unknown[], T>(work: (...given: A) => T): (...given: A) => T {
  return (...given) => {
    try {
      return work(...given);
    } catch (error) {
      const { tag, val } = failureOf(error);
      using cause = tag === 'last-operation-failed' ? (val as IoError) : null;
      const code = cause ? (filesystemErrorCode(cause) ?? 'io') : tag;
      throw fileError(POSIX[code] ?? code);
    }
  };
}
