// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

// sampleBackup returns a backup and its state.
func sampleBackup(t testing.TB, size int) (file, state []byte) {
	state = make([]byte, size)
	r := rand.New(rand.NewPCG(1, uint64(size)))
	for i := range state {
		state[i] = byte(r.IntN(8))
	}
	h := Head{
		About: About{Taken: time.Unix(1_800_000_000, 0).UTC(), Program: "1.2.3"}, Certificate: []byte("certificate"),
		Files: []File{{"cluster.yaml", []byte("schema: 1\n")}, {"empty", []byte{}}}, Links: [][]byte{{1}, {2, 3}},
	}
	var b bytes.Buffer
	require.NoError(t, Write(&b, &h, bytes.NewReader(state), int64(size)))
	return b.Bytes(), state
}

func readAll(b []byte) (*Reader, []byte, error) {
	r, err := Open(bytes.NewReader(b))
	if err != nil {
		return nil, nil, err
	}
	defer r.Close()
	state, err := io.ReadAll(r)
	return r, state, err
}

func TestEveryWrittenNumberOfPartsIsReadable(t *testing.T) {
	const maxEpochs, otherParts = 16384, 4
	for links, fits := range map[int]bool{maxEpochs: true, maxParts - otherParts: true, maxParts - otherParts + 1: false} {
		var b bytes.Buffer
		err := Write(&b, &Head{Files: []File{{Name: "cluster.yaml"}}, Links: make([][]byte, links)}, new(bytes.Buffer), 0)
		if !fits {
			require.ErrorContains(t, err, "the limit is")
			continue
		}
		require.NoError(t, err)
		r, _, err := readAll(b.Bytes())
		require.NoError(t, err)
		require.Len(t, r.Links, links)
	}
}

func TestRoundTrip(t *testing.T) {
	for _, size := range []int{0, 1, 5000, 9 << 20} {
		file, state := sampleBackup(t, size)
		r, got, err := readAll(file)
		require.NoError(t, err)
		require.True(t, bytes.Equal(state, got))
		require.Equal(t, int64(size), r.Size)
		require.Equal(t, Head{
			About: About{time.Unix(1_800_000_000, 0).UTC(), "1.2.3"}, Certificate: []byte("certificate"),
			Files: []File{{"cluster.yaml", []byte("schema: 1\n")}, {"empty", []byte{}}}, Links: [][]byte{{1}, {2, 3}},
		}, r.Head)
	}
}

// Open detects any flipped bit and any truncation before the content is read.
func TestOpenDetectsCorruption(t *testing.T) {
	file, _ := sampleBackup(t, 3000)
	for i := range file {
		bad := bytes.Clone(file)
		bad[i] ^= 1 << (i % 8)
		_, err := Open(bytes.NewReader(bad))
		require.Error(t, err, "a changed bit in byte %d", i)
		_, err = Open(bytes.NewReader(file[:i]))
		require.Error(t, err, "the first %d bytes", i)
	}
	for _, tc := range []struct {
		name, wantErr string
		file          []byte
	}{
		{"empty", "not a cluster backup", nil},
		{"foreign", "not a cluster backup", []byte("PK\x03\x04 and so on, for long enough")},
		{"future", "format 2", append([]byte(magic+"\x02"), file[len(magic)+1:]...)},
		{"cut off", "the backup is truncated", file[:len(file)-1000]},
		{"longer", "the backup is truncated", append(bytes.Clone(file), "more"...)},
		{"damaged", "the backup is corrupt", append(append(bytes.Clone(file[:100]), file[100]^1), file[101:]...)},
	} {
		_, err := Open(bytes.NewReader(tc.file))
		require.ErrorContains(t, err, tc.wantErr, tc.name)
	}
}

// An attacker can recompute the checksums, so the reader also validates the parts themselves.
func TestParts(t *testing.T) {
	part := func(name, content string) func(*bytes.Buffer) {
		return func(b *bytes.Buffer) {
			require.NoError(t, writePart(b, name, bytes.NewReader([]byte(content)), int64(len(content))))
		}
	}
	about, file, cert, state := part(aboutPart, "{}"), part(filePartPrefix+"a", "x"), part(certificatePart, "c"), part(statePart, "s")
	for _, tc := range []struct {
		name, wantErr string
		parts         []func(*bytes.Buffer)
	}{
		{"all", "", []func(*bytes.Buffer){about, file, cert, state}},
		{"none", "unexpected EOF", nil},
		{"no state", "unexpected EOF", []func(*bytes.Buffer){about, file, cert}},
		{"no certificate", "out of order", []func(*bytes.Buffer){about, file, state}},
		{"two certificates", "out of order", []func(*bytes.Buffer){about, file, cert, cert, state}},
		{"unknown", "unknown to this release", []func(*bytes.Buffer){about, part("votes", "")}},
		{"path traversal", "invalid file name", []func(*bytes.Buffer){about, part(filePartPrefix+"../seed", "")}},
		{"an absolute file", "invalid file name", []func(*bytes.Buffer){about, part(filePartPrefix+"/etc/passwd", "")}},
		{"trailing data", "data after the state", []func(*bytes.Buffer){about, file, cert, state, state}},
		{"a size without content", "too large", []func(*bytes.Buffer){about, func(b *bytes.Buffer) { b.WriteString("\x06file/a\xff\xff\xff\xff\xff\xff\xff\xff") }}},
	} {
		var b bytes.Buffer
		for _, p := range tc.parts {
			p(&b)
		}
		z, err := zstd.NewWriter(nil)
		require.NoError(t, err)
		r, err := newReader(bytes.NewReader(z.EncodeAll(b.Bytes(), nil)))
		if err == nil {
			_, err = io.ReadAll(r)
			r.Close()
		}
		if tc.wantErr == "" {
			require.NoError(t, err, tc.name)
		} else {
			require.ErrorContains(t, err, tc.wantErr, tc.name)
		}
	}
}

// FuzzRead feeds arbitrary parts to the reader.
func FuzzRead(f *testing.F) {
	z, err := zstd.NewWriter(nil)
	require.NoError(f, err)
	file, _ := sampleBackup(f, 100)
	d, err := zstd.NewReader(nil)
	require.NoError(f, err)
	plain, err := d.DecodeAll(file[len(magic)+1:len(file)-32-len(trailer)], nil)
	require.NoError(f, err)
	f.Add(plain)
	f.Fuzz(func(t *testing.T, parts []byte) {
		r, err := newReader(bytes.NewReader(z.EncodeAll(parts, nil)))
		if err != nil {
			return
		}
		defer r.Close()
		state, err := io.ReadAll(io.LimitReader(r, 1<<20))
		require.True(t, err != nil || int64(len(state)) <= r.Size)
	})
}
