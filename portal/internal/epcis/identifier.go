// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/edgebft/edgebft/workloads/market"
)

// digitalLinkPrefix is the start of a canonical GS1 Digital Link. No request is ever sent to this URL.
const digitalLinkPrefix = "https://id.gs1.org/"

var (
	uriPattern             = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*:[!-~]{1,500}$`)
	epcURNPattern          = regexp.MustCompile(`^(?i:urn:epc):id:([a-z]+):(\d{6,12})\.(.+)$`)
	digitalLinkPathPattern = regexp.MustCompile(`/(?:(00|401|402|8003|8004)/([^/]+)|01/(\d+)(?:/(?:22|10)/[^/]+)*/21/([^/]+))/?$`)
	bracketedIDPattern     = regexp.MustCompile(`\((\d{2,4})\)`)
	scannedSSCCPattern     = regexp.MustCompile(`^(?:\]C1)?00(\d{18})$`)
)

// keyFormats lists the GS1 keys that can identify a parcel, in order of precedence. Each entry has the key's
// application identifier and a regular expression for its value. The expression's capture group ends with the check
// digit.
var keyFormats = []struct {
	ai     string
	format *regexp.Regexp
}{
	{"00", regexp.MustCompile(`^(\d{18})$`)},               // SSCC
	{"01", regexp.MustCompile(`^(\d{14})$`)},               // GTIN; application identifier 21 holds its serial number
	{"8003", regexp.MustCompile(`^(0\d{13})[!-z]{1,16}$`)}, // GRAI
	{"8004", regexp.MustCompile(`^\d{4}[!-z]{1,26}$`)},     // GIAI
	{"402", regexp.MustCompile(`^(\d{17})$`)},              // GSIN
	{"401", regexp.MustCompile(`^\d{4}[!-z]{1,26}$`)},      // GINC
}

// ParcelID returns the ledger ID for a parcel name. All notations of a GS1 key have the same ID.
func ParcelID(name string) (market.ID, error) {
	link := canonicalName(name)
	if !uriPattern.MatchString(link) {
		return market.ID{}, fmt.Errorf("%.80q is not a valid parcel name: expected a URI of 500 characters at most, "+
			"like urn:epc:id:sscc:0614141.1234567890, or a GS1 element string with a correct check digit, "+
			"like (00)106141412345678908", name)
	}
	return LiteralID(link), nil
}

// MalformedSSCC reports whether a name is an SSCC URN that does not have exactly 17 digits. Such a name has no
// canonical form, so other notations do not refer to the same parcel.
func MalformedSSCC(name string) bool {
	return strings.HasPrefix(name, "urn:epc:id:sscc:") && canonicalName(name) == name
}

// LiteralID returns the ID of a name exactly as it is spelled. Earlier releases stored parcels and escrows under this
// ID.
func LiteralID(name string) market.ID {
	h := sha256.Sum256([]byte("BFTMKT/parcel/v1" + name))
	return market.ID(h[:len(market.ID{})])
}

// canonicalName returns the canonical Digital Link of a valid GS1 key, and any other name unchanged.
func canonicalName(name string) string {
	values := parseElements(name)
	if n := len(values["01"]); n == 8 || n == 12 || n == 13 {
		values["01"] = strings.Repeat("0", 14-n) + values["01"]
	}
	for _, key := range keyFormats {
		value, present := values[key.ai]
		if !present {
			continue
		}
		m := key.format.FindStringSubmatch(value)
		switch {
		case m == nil, len(m) > 1 && withCheckDigit(m[1][:len(m[1])-1]) != m[1]:
			return name
		case key.ai != "01":
			return digitalLinkPrefix + key.ai + "/" + url.QueryEscape(value)
		case values["21"] != "":
			return digitalLinkPrefix + "01/" + value + "/21/" + url.QueryEscape(values["21"])
		}
	}
	return name
}

// parseElements parses an EPC URN, Digital Link or element string into a map from GS1 application identifier to value.
// It does not validate the values.
func parseElements(name string) map[string]string {
	if m := epcURNPattern.FindStringSubmatch(name); m != nil {
		return urnElements(m[1], m[2], unescape(m[3]))
	}
	if m := scannedSSCCPattern.FindStringSubmatch(name); m != nil {
		return map[string]string{"00": m[1]}
	}
	if strings.HasPrefix(name, "(") {
		name = strings.ReplaceAll(name, " ", "") // printed labels separate groups of digits by spaces
		values, parts := make(map[string]string), bracketedIDPattern.Split(name, -1)
		for i, m := range bracketedIDPattern.FindAllStringSubmatch(name, -1) {
			values[m[1]] = parts[i+1]
		}
		return values
	}
	u, err := url.Parse(name)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return nil
	}
	switch m := digitalLinkPathPattern.FindStringSubmatch(u.EscapedPath()); {
	case m == nil:
		return nil
	case m[1] != "":
		return map[string]string{m[1]: unescape(m[2])}
	default:
		return map[string]string{"01": m[3], "21": unescape(m[4])}
	}
}

// urnElements converts the parts of an EPC URN into a map like that of parseElements. A URN omits the check digit, and
// places the key's first digit after the company prefix.
func urnElements(scheme, company, rest string) map[string]string {
	reference, serial, _ := strings.Cut(rest, ".")
	switch digits := len(company) + len(reference); {
	case scheme == "sscc" && digits == 17:
		return map[string]string{"00": withCheckDigit(rest[:1] + company + rest[1:])}
	case scheme == "sgtin" && digits == 13:
		return map[string]string{"01": withCheckDigit(reference[:1] + company + reference[1:]), "21": serial}
	case scheme == "grai" && digits == 12:
		return map[string]string{"8003": withCheckDigit("0"+company+reference) + serial}
	case scheme == "giai":
		return map[string]string{"8004": company + rest}
	case scheme == "gsin":
		return map[string]string{"402": withCheckDigit(company + rest)}
	case scheme == "ginc":
		return map[string]string{"401": company + rest}
	}
	return nil
}

func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

// withCheckDigit appends the GS1 check digit: the weights alternate between 3 and 1 from the right.
func withCheckDigit(digits string) string {
	sum := 0
	for i := range len(digits) {
		sum += int(digits[len(digits)-1-i]-'0') * (3 - i%2*2)
	}
	return fmt.Sprint(digits, (10-sum%10)%10)
}
