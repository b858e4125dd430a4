module coordd

go 1.21
