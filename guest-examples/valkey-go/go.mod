module valkey

go 1.27

require (
	github.com/gomodule/redigo v1.9.3
	weir v0.0.0
)

replace weir => ../../sdk/go/weir
