// SPDX-License-Identifier: Apache-2.0

package netaddr

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
)

// ParseHost parses the address of a node, written as host or host:port. A node uses both port and port+1.
func ParseHost(text string, defaultPort int) (host string, port int, err error) {
	host, digits, err := net.SplitHostPort(text)
	if err != nil {
		host, digits = strings.Trim(text, "[]"), strconv.Itoa(defaultPort)
	}
	switch port, err = strconv.Atoi(digits); {
	case strings.Contains(text, "/"):
		return "", 0, errors.New("write only the name or address, without a scheme, path or prefix length")
	case strings.Contains(text, "@"):
		return "", 0, errors.New("an address has no user name; pass the SSH user with --user when you deploy")
	case err != nil || port < 1 || port > 65534:
		return "", 0, fmt.Errorf("the port %q is not a number from 1 to 65534", digits)
	case resemblesIP(host) || isDigitsAndDots(host):
		return host, port, checkIP(host)
	}
	return host, port, checkHostName(host)
}

// ParseDestination checks an SSH destination and returns it in the form that ssh accepts. A name may be any alias
// from the SSH configuration.
func ParseDestination(text string) (string, error) {
	at := strings.LastIndex(text, "@") + 1
	user, host := text[:at], text[at:]
	switch _, _, err := net.SplitHostPort(host); {
	case strings.HasPrefix(text, "ssh://"):
		return text, nil
	case strings.HasPrefix(text, "-"):
		return "", errors.New("it begins with a hyphen, like a flag")
	case user == "@" || host == "" || strings.Contains(host, "://"):
		return "", errors.New("write HOST or USER@HOST")
	case err == nil:
		return "", errors.New("ssh does not accept HOST:PORT; set Port in the SSH configuration")
	}
	if ip := strings.Trim(host, "[]"); resemblesIP(ip) {
		return user + ip, checkIP(ip)
	}
	return text, nil
}

func isDigitsAndDots(text string) bool { return text != "" && strings.Trim(text, "0123456789.") == "" }

// resemblesIP reports whether host is an IP address, or a mistyped one such as 192.0.2 or 192.0.2.1o.
func resemblesIP(host string) bool {
	dot := strings.LastIndex(host, ".")
	return strings.Contains(host, ":") || dot >= 0 && isDigitsAndDots(host[:min(dot+2, len(host))])
}

func checkIP(host string) error {
	ip, err := netip.ParseAddr(host)
	switch {
	case err == nil && ip.Unmap().Is6() && ip.IsLinkLocalUnicast() && ip.Zone() == "":
		return fmt.Errorf("a link-local address needs its interface, as in %s%%eth0", host)
	case err == nil:
		return nil
	case strings.Contains(host, ":"):
		return errors.New("it is neither an IPv6 address nor HOST:PORT")
	}
	octets := strings.Split(host, ".")
	if len(octets) != 4 {
		return fmt.Errorf("an IPv4 address has 4 parts, not %d", len(octets))
	}
	for _, octet := range octets {
		if _, err := strconv.ParseUint(octet, 10, 8); err != nil {
			return fmt.Errorf("%q is not a number from 0 to 255", octet)
		}
	}
	return errors.New("leading zeros in an IPv4 address are ambiguous; remove them")
}

func checkHostName(host string) error {
	for _, r := range host {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_.", r) {
			return fmt.Errorf("a host name cannot contain %q", r)
		}
	}
	if len(host) > 253 {
		return fmt.Errorf("the name has %d bytes; the maximum is 253", len(host))
	}
	for label := range strings.SplitSeq(strings.TrimSuffix(host, "."), ".") {
		if label == "" || label[0] == '-' {
			return errors.New("a part of the name is empty or begins with a hyphen")
		}
	}
	return nil
}
