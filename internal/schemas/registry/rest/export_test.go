package rest

import "strings"

// Routes returns every result of API.Route but "other".
func Routes() (all []string) {
	for _, r := range routes {
		all = append(all, r.method+" "+strings.TrimSuffix(r.path, "{$}"))
	}
	return all
}
