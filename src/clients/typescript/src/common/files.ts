// Files that are replaced atomically and checked when they are read. They need no node.
//
// A file starts with "coterie2", the content's length in 8 big-endian bytes, and the first 16 bytes
// of the content's SHA-256.
import { createHash, randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { open, rename, rm, stat, type FileHandle } from "node:fs/promises";
import { constants as os } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

import { CoterieError, ignore, indeterminate, messageOf } from "./errors.js";
import type { Content, Data } from "./types.js";

const MAGIC = "coterie2";
const HEADER_BYTES = 32;
/** A network file system can discard a replaced file while it is being read. */
const READ_ATTEMPTS = 3;

function isErrno(error: unknown, ...codes: string[]): boolean {
  return codes.includes((error as NodeJS.ErrnoException).code ?? "");
}

function fileError(path: string, action: "read" | "write", cause: unknown): CoterieError {
  const code = isErrno(cause, "ENOENT", "ENOTDIR") ? "not_found"
    : isErrno(cause, "ENOSPC", "EDQUOT", "EFBIG") ? "limit" : "unavailable";
  const repeat = code === "unavailable" ? "safe" : "no";
  return new CoterieError(code, `cannot ${action} ${path}: ${messageOf(cause)}`, { repeat, cause });
}

function headerOf(content: Uint8Array): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.write(MAGIC);
  header.writeBigUInt64BE(BigInt(content.length), 8);
  createHash("sha256").update(content).digest().copy(header, 16);
  return header;
}

/** Some file systems have nothing to sync. */
async function sync(file: FileHandle): Promise<void> {
  try {
    await file.sync();
  } catch (error) {
    if (!isErrno(error, "EINVAL", "ENOSYS", "ENOTSUP")) throw error;
  }
}

async function writePart(part: string, path: string, bytes: Buffer): Promise<void> {
  const found = await stat(path).catch(() => undefined);
  const old = found?.isFile() ? found : undefined;
  // The new file must never be readable by more users than the old one.
  const file = await open(part, "wx", old ? old.mode & 0o700 : 0o666);
  try {
    if (old) {
      await file.chown(-1, old.gid).catch(ignore);
      await file.chmod(old.mode & 0o7777).catch(ignore);
    }
    await file.writeFile(headerOf(bytes));
    await file.writeFile(bytes);
    await sync(file);
  } finally {
    await file.close();
  }
}

/**
 * Replaces a file atomically and durably, and keeps its mode. It adds a header with a checksum, so
 * read the file with `atomicRead`. A symbolic link is replaced, not followed. A crash can leave a
 * `.coterie-*.part` file, which is safe to delete.
 *
 * Throws a `CoterieError` with the code `not_found` if the directory is missing, `limit` if there
 * is no space, and `unavailable` for other errors; the old file is then unchanged. The code is
 * `indeterminate` if the new file is in place, but may not survive a power failure.
 */
export async function atomicWrite(file: string | URL, content: Data): Promise<void> {
  const path = typeof file === "string" ? file : fileURLToPath(file);
  const part = join(dirname(path), `.coterie-${randomBytes(16).toString("hex")}.part`);
  // The copy keeps the checksum right if the caller changes its array meanwhile.
  const bytes = Buffer.from(content);
  try {
    await writePart(part, path, bytes);
    await rename(part, path);
  } catch (cause) {
    await rm(part).catch(ignore);
    throw fileError(path, "write", cause);
  }
  const directory = await open(dirname(path)).catch(() => undefined);
  try {
    if (directory && process.platform !== "win32") await sync(directory);
  } catch (cause) {
    const message = `${path} was written, but its directory cannot be synced: ${messageOf(cause)}`;
    throw indeterminate(message, cause);
  } finally {
    await directory?.close();
  }
}

async function readChecked(path: string): Promise<Buffer> {
  const invalid = (why: string): CoterieError => new CoterieError("bad_argument", `${path} ${why}`);
  // Opening a pipe must not wait for a writer.
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    if (!(await file.stat()).isFile()) throw invalid("is not a regular file");
    const { buffer: header } = await file.read(Buffer.alloc(HEADER_BYTES), 0, HEADER_BYTES, 0);
    const magic = header.toString("latin1", 0, MAGIC.length);
    if (magic === "coterie1") {
      throw invalid("was written by the C++ library, whose checksum this client cannot verify");
    }
    if (magic !== MAGIC) throw invalid("was not written by atomicWrite");
    const whole = await file.readFile();
    const content = whole.subarray(HEADER_BYTES);
    if (headerOf(content).equals(whole.subarray(0, HEADER_BYTES))) return content;
    throw invalid("is damaged: its length or checksum does not match its content");
  } finally {
    await file.close();
  }
}

/**
 * Returns the content of a file that `atomicWrite` has written, in any client's language. Throws a
 * `CoterieError` with the code `not_found` if it is missing, `bad_argument` if it is damaged or has
 * another format, and `unavailable` for other errors.
 */
export async function atomicRead(file: string | URL): Promise<Content> {
  const path = typeof file === "string" ? file : fileURLToPath(file);
  for (let attempt = 1; ; ++attempt) {
    try {
      const bytes = await readChecked(path);
      // The text is decoded on demand, because a large file may not fit into a string.
      return { bytes, get text() { return bytes.toString(); } };
    } catch (error) {
      if (error instanceof CoterieError) throw error;
      // Node.js has no `code` for this error.
      const isStale = (error as NodeJS.ErrnoException).errno === -os.errno.ESTALE;
      if (!isStale || attempt === READ_ATTEMPTS) throw fileError(path, "read", error);
    }
  }
}
