// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A card is an ext4 image that holds a board's /var/lib, and with it the data of all services.

func (b *board) cardImage() string { return filepath.Join(b.diskDir, "card.img") }
func (b *board) cardDir() string   { return filepath.Join(b.diskDir, "var/lib") }

// insertCard gives a board that is off a blank card.
func (b *board) insertCard(t *testing.T) {
	dir := b.cardDir()
	mustOutput(t, exec.Command("mkfs.ext4", "-q", "-m", "0", b.cardImage(), "512M"))
	if out, err := exec.Command("mount", "-n", "-o", "loop", b.cardImage(), dir).CombinedOutput(); err != nil {
		t.Skipf("the cards need loop devices: %v: %s", err, out)
	}
	t.Cleanup(func() { mustOutput(t, exec.Command("umount", "-nl", dir)) })
}

// cutPower turns the board off. Its card keeps only what has reached the block device.
func (b *board) cutPower(t *testing.T) {
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH
	dir, err := os.Open(b.cardDir())
	require.NoError(t, err)
	runOnRouter(t, "ip link set "+b.name+" down") // the board must send nothing after its card has stopped
	require.NoError(t, unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, withoutFlush))
	require.NoError(t, dir.Close())
	b.powerOff()
	mustOutput(t, exec.Command("umount", "-n", b.cardDir()))
	mustOutput(t, exec.Command("mount", "-n", "-o", "loop", b.cardImage(), b.cardDir()))
}

// fillCard uses up the card's free space, and returns a function that frees it again.
func (b *board) fillCard(t *testing.T) (free func()) {
	f, err := os.Create(filepath.Join(b.cardDir(), "filler"))
	require.NoError(t, err)
	var size int64
	for step := int64(256 << 20); step >= 1024; {
		if unix.Fallocate(int(f.Fd()), 0, size, step) == nil {
			size += step
		} else {
			step /= 2
		}
	}
	require.NoError(t, f.Close())
	return func() { require.NoError(t, os.Remove(f.Name())) }
}

// failCard makes the card read-only until the next power cut, as the kernel does after an I/O error.
func (b *board) failCard(t *testing.T) {
	mustOutput(t, exec.Command("mount", "-n", "-o", "remount,errors=remount-ro,abort", b.cardDir()))
}
