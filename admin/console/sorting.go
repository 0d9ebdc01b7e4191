package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// columns are the ways to sort a table's rows, by the name of the column.
type columns[Row any] map[string]func(a, b Row) int

// by compares rows by one value.
func by[Row any, V cmp.Ordered](value func(Row) V) func(a, b Row) int {
	return func(a, b Row) int { return cmp.Compare(value(a), value(b)) }
}

// sorting is the order of one table. A query parameter names the column: sort=lag is
// ascending, and sort=-lag is descending.
type sorting struct {
	Column     string
	descending bool

	url   url.URL
	table sortable
}

// sortable describes a table that can be sorted.
type sortable struct {
	// page is the parameter of the table's pager.
	page string
	// section is the ID of the table's heading, on a page with several tables. It also
	// prefixes the sort parameter.
	section string
	// initial is the value of the sort parameter if it is missing or invalid.
	initial string
}

func (t sortable) parameter() string { return strings.TrimPrefix(t.section+"_sort", "_") }

// requested returns the order that a request asks for.
func (c columns[Row]) requested(r *http.Request, table sortable) sorting {
	column, descending := strings.CutPrefix(r.URL.Query().Get(table.parameter()), "-")
	if c[column] == nil {
		column, descending = strings.CutPrefix(table.initial, "-")
	}
	return sorting{Column: column, descending: descending, url: *r.URL, table: table}
}

// sort sorts all rows of a table, before they are cut into pages. Equal rows keep their order,
// so no row moves between pages from one request to the next.
func (c columns[Row]) sort(rows []Row, s sorting) {
	compare := c[s.Column]
	slices.SortStableFunc(rows, func(a, b Row) int {
		if s.descending {
			return compare(b, a)
		}
		return compare(a, b)
	})
}

// sortAll sorts rows in the order that a request asks for, and returns that order.
func (c columns[Row]) sortAll(r *http.Request, table sortable, rows []Row) sorting {
	s := c.requested(r, table)
	c.sort(rows, s)
	return s
}

// Value returns the value of the sort parameter, for a form that keeps the order.
func (s sorting) Value() string {
	if s.descending {
		return "-" + s.Column
	}
	return s.Column
}

// heading is a column heading that links to the table sorted by that column.
type heading struct {
	Label, Link string
	Number      bool
	// Sorted is the value of aria-sort, or empty if the table is sorted by another column.
	Sorted string
}

// Text returns the heading of a column that is first sorted in ascending order.
func (s sorting) Text(column, label string) heading { return s.heading(column, label, false) }

// Index is Text for a column that is aligned as a number.
func (s sorting) Index(column, label string) heading {
	h := s.heading(column, label, false)
	h.Number = true
	return h
}

// Amount returns the heading of a number column that is first sorted largest first.
func (s sorting) Amount(column, label string) heading {
	h := s.heading(column, label, true)
	h.Number = true
	return h
}

func (s sorting) heading(column, label string, descending bool) heading {
	h := heading{Label: label}
	if column == s.Column {
		h.Sorted, descending = "ascending", !s.descending
		if s.descending {
			h.Sorted = "descending"
		}
	}
	query := s.url.Query()
	query.Del(s.table.page)
	query.Set(s.table.parameter(), sorting{Column: column, descending: descending}.Value())
	h.Link = (&url.URL{Path: s.url.Path, RawQuery: query.Encode(), Fragment: s.table.section}).String()
	return h
}

// sortedPage sorts rows and returns those of the requested page. load fills in the values that
// are expensive to find. It gets all rows if the order depends on these values, and otherwise
// only the rows of the page.
func sortedPage[Row any](rows []Row, c columns[Row], s sorting, p pager, expensive bool, load func([]Row) error) ([]Row, error) {
	if expensive {
		if err := load(rows); err != nil {
			return nil, err
		}
	}
	c.sort(rows, s)
	rows = rows[p.From:p.To]
	if expensive {
		return rows, nil
	}
	return rows, load(rows)
}
