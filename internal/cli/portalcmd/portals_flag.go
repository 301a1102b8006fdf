// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"fmt"
	"net/url"
	"strings"
)

// portalsFlag is a list of portal URLs. All are validated during parsing, because a mistyped standby URL would
// otherwise go unnoticed until a failover.
type portalsFlag string

func (*portalsFlag) Type() string     { return "string" }
func (p *portalsFlag) String() string { return string(*p) }

func (p *portalsFlag) Set(list string) error {
	for entry := range strings.SplitSeq(list, ",") {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		if u, err := url.Parse(entry); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return fmt.Errorf("%q is not a valid portal URL; write http://HOST:PORT or https://HOST", entry)
		}
	}
	*p = portalsFlag(list)
	return nil
}
