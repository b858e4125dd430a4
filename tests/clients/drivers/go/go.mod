module driver

go 1.21

require coordd v0.0.0

replace coordd => ../../../../api/clients/go
