// SPDX-License-Identifier: Apache-2.0

// ZIP archives without compression, which images do not need.

const table = Uint32Array.from({ length: 256 }, (_, n) => {
  for (let bit = 0; bit < 8; bit++) n = n >>> 1 ^ (n & 1) * 0xedb88320;
  return n;
});
const crc32 = bytes => ~bytes.reduce((sum, b) => table[(sum ^ b) & 0xff] ^ sum >>> 8, -1);
const u16 = (...values) => values.flatMap(n => [n & 0xff, n >>> 8 & 0xff]);
const u32 = (...values) => values.flatMap(n => u16(n, n >>> 16));

function dosTime(d) {
  return u16(d.getHours() << 11 | d.getMinutes() << 5 | d.getSeconds() >> 1,
    Math.max(0, d.getFullYear() - 1980) << 9 | d.getMonth() + 1 << 5 | d.getDate());
}

// zip returns the archive of Files with ASCII names. The format allows 65,535 files and 4 GiB.
export async function zip(files) {
  const parts = [], directory = [];
  let offset = 0;
  for (const file of files) {
    const name = new TextEncoder().encode(file.name), sum = crc32(new Uint8Array(await file.arrayBuffer()));
    const fields = [ // version, flags, method; time; checksum, sizes; lengths of name and extras
      ...u16(10, 0, 0), ...dosTime(new Date(file.lastModified)), ...u32(sum, file.size, file.size), ...u16(name.length, 0)];
    const header = Uint8Array.of(...u32(0x04034b50), ...fields, ...name);
    directory.push(...u32(0x02014b50), ...u16(10), ...fields, ...u16(0, 0, 0), ...u32(0, offset), ...name);
    parts.push(header, file);
    offset += header.length + file.size;
  }
  const end = [...u32(0x06054b50), ...u16(0, 0, files.length, files.length), ...u32(directory.length, offset), ...u16(0)];
  return new Blob([...parts, Uint8Array.from(directory.concat(end))], { type: 'application/zip' });
}
