module bruit

go 1.21
