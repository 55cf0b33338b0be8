<?php
// With QUEEN_HANDLER_SECRET set for both commands:
//   php -S 127.0.0.1:8080 resize.php
//   queen-broker worker --queue thumbs --http http://127.0.0.1:8080/jobs
declare(strict_types=1);

$secret = getenv('QUEEN_HANDLER_SECRET');
if (!$secret || !hash_equals("Bearer $secret", $_SERVER['HTTP_AUTHORIZATION'] ?? '')) {
    http_response_code(401);
    exit;
}
$args = json_decode(file_get_contents('php://input'), true)['args'];
if ($args['width'] <= 0) {
    http_response_code(422); // a retry would not help
    exit('the width must be positive');
}
echo json_encode(['width' => 200, 'height' => intdiv($args['height'] * 200, $args['width'])]);
