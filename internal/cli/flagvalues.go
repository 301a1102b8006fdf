// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// explainFlagError replaces the message of Go's number parsers with a description of the values that the flag accepts.
func explainFlagError(err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	var remedy string
	switch kind := invalid.GetFlag().Value.Type(); {
	case errors.Is(err, strconv.ErrRange):
		remedy = "the number is out of range"
	case !errors.Is(err, strconv.ErrSyntax):
		return err
	case strings.HasPrefix(kind, "uint"):
		remedy = "write a whole number without a sign or unit"
	case strings.HasPrefix(kind, "int"):
		remedy = "write a whole number without a unit"
	case strings.HasPrefix(kind, "float"):
		remedy = "write a number without a unit, such as 1.5"
	default:
		return err
	}
	return fmt.Errorf(`invalid argument %q for "--%s" flag: %s`, invalid.GetValue(), invalid.GetFlag().Name, remedy)
}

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
