<?php
// SPDX-License-Identifier: Apache-2.0
// A site with a login and an upload. Any other page shows what PHP has made of the request.
switch ($_SERVER['REQUEST_URI']) {
case '/login':
    session_start();
    $_SESSION['user'] = $_POST['user'];
    setcookie('theme', 'dark, wide', time() + 3600);
    header('Location: /account', true, 303);
    break;
case '/account':
    session_start();
    echo json_encode([$_SESSION['user'], $_COOKIE['theme']]);
    break;
case '/upload':
    echo $_POST['title'];
    readfile($_FILES['file']['tmp_name']);
    break;
default:
    echo json_encode([$_SERVER['REQUEST_URI'], $_GET, $_SERVER['PHP_AUTH_PW'] ?? '', $_SERVER['HTTP_X_APP'] ?? '']);
}
