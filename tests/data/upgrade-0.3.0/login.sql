create database shop;
create user weir identified by 'PasswordOfTheTests';
grant all on shop.* to weir;
