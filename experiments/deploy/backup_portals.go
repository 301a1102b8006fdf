// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/backup"
	"github.com/edgebft/edgebft/experiments/internal/portalfiles"
)

// portalArchiveSuffix is the name suffix of the backup entries that hold a portal's files. The backup's certificate
// does not cover these entries; instead, a portal verifies each device description against its hash.
const portalArchiveSuffix = ".portal.tar"

func (c *Cluster) packPortals(h *backup.Head, o *BackupOptions) error {
	if o.NoPortals {
		return nil
	}
	if o.Prepare != nil {
		o.Prepare()
	}
	for i := range c.Portals {
		archive, err := portalfiles.Pack(c.Path(PortalName(i)))
		if err != nil {
			return fmt.Errorf("cannot read the files of %s: %w; to leave them out, add --no-portals", c.Path(PortalName(i)), err)
		}
		if archive != nil {
			h.Files = append(h.Files, backup.File{Name: strconv.Itoa(i) + portalArchiveSuffix, Data: archive})
		}
	}
	return nil
}

func countPortalArchives(h *backup.Head) (n int) {
	for _, f := range h.Files {
		if strings.HasSuffix(f.Name, portalArchiveSuffix) {
			n++
		}
	}
	return n
}

// unpackPortals extracts the portals' files from a backup into the restored cluster. c must have been opened from that
// backup.
func (c *Cluster) unpackPortals(restored *Cluster) error {
	for i := range c.Portals {
		archive, err := os.ReadFile(c.Path(strconv.Itoa(i) + portalArchiveSuffix))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := cmp.Or(err, portalfiles.Unpack(bytes.NewReader(archive), restored.Path(PortalName(i)))); err != nil {
			return fmt.Errorf("cannot restore the files of %s: %w", PortalName(i), err)
		}
	}
	return nil
}
