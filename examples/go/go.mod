module example.com/member

go 1.19
